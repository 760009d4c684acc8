package sandbox

import (
	"fmt"
	"io"
	"strings"

	"granary.dev/granary/internal/pipeline"
)

// maxCellsFactor bounds the cells of a table by its text. A cell of one byte has a separator, and at most a few digits
// for its column.
const maxCellsFactor = 8

// writeCells sends a line for each block, with its [pipeline.Block.Cells].
func writeCells(w io.Writer, blocks []pipeline.Block) error {
	var lines []byte
	for _, b := range blocks {
		lines = append(append(lines, b.Cells...), '\n')
	}
	return writeFrame(w, lines)
}

func readCells(r io.Reader, out *pipeline.Parsed) error {
	data, err := readFrame(r, maxCellsFactor*(len(out.Text)+len(out.Blocks)))
	if err != nil {
		return err
	}

	rest := string(data)
	for i := range out.Blocks {
		var hasLine bool
		if out.Blocks[i].Cells, rest, hasLine = strings.Cut(rest, "\n"); !hasLine {
			return fmt.Errorf("%w: bad cells", errProtocol)
		}
	}
	return nil
}
