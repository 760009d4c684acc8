package markdown

import (
	"slices"
	"strings"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/grid"
)

// cellsPrefix precedes the cells that start in a chunk, in the encoding of package grid. Offsets count from its Start.
const cellsPrefix = " c="

// SetCells records in each chunk's layout the table cells that start in it. Like [SetMedia], it needs storage format 4.
func SetCells(blocks []pipeline.Block, chunks []pipeline.Chunk) {
	var cells grid.Reader // of the block that the previous chunk ended in
	for i := range chunks {
		c := &chunks[i]

		var own grid.Writer
		cells.CopyTo(&own, c.Start, c.End)
		for ; len(blocks) > 0 && blocks[0].Start < c.End; blocks = blocks[1:] {
			cells = grid.NewReader(blocks[0].Cells, blocks[0].Start)
			cells.CopyTo(&own, c.Start, c.End)
		}

		if encoded := own.String(); encoded != "" {
			c.Layout += cellsPrefix + encoded
		}
	}
}

// cells returns the cells that start in a part, with offsets into its text.
func (p Part) cells() (cells []grid.Cell) {
	covered := 0
	for _, chunk := range p.Chunks {
		reader := grid.NewReader(strings.Join(annotation(chunk.Layout, cellsPrefix), ""), chunk.Start-p.Offset)
		for c, ok := reader.Next(); ok; c, ok = reader.Next() {
			if c.End = min(c.End, len(p.Text)); c.Start >= covered && c.Start < c.End {
				cells, covered = append(cells, c), c.End
			}
		}
	}
	return cells
}

// cutCells returns the cells that start in the range [start, end) with offsets into it, and the later ones.
func cutCells(cells []grid.Cell, start, end int) (inside, rest []grid.Cell) {
	n := slices.IndexFunc(cells, func(c grid.Cell) bool { return c.Start >= end })
	if n < 0 {
		n = len(cells)
	}

	for _, c := range cells[:n] {
		if c.Start >= start {
			c.Start, c.End = c.Start-start, min(c.End, end)-start
			inside = append(inside, c)
		}
	}
	return inside, cells[n:]
}
