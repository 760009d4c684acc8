package core

import (
	"strings"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/grid"
)

// tableSection is the text from one header to the next. Its chunks repeat the bytes [start, headEnd): titles, and a
// header that labels no values.
type tableSection struct{ start, headEnd int }

func (s tableSection) hasHead() bool { return s.headEnd > s.start }

// blocks joins the sections that have nothing to repeat.
func (t *TableText) blocks() []tableSection {
	blocks := []tableSection{{}}
	for _, s := range t.sections {
		switch {
		case s.start == 0:
			blocks[0] = s
		case s.hasHead() || blocks[len(blocks)-1].hasHead():
			blocks = append(blocks, s)
		}
	}
	return blocks
}

// addTableBlocks adds the text of t with its cells, and marks the lines that chunks repeat.
func (b *Builder) addTableBlocks(t *TableText) error {
	text, blocks := t.String(), t.blocks()
	cells := grid.NewReader(t.cells.String(), 0)

	for i, s := range blocks {
		start, end := s.start, len(text)
		if i+1 < len(blocks) {
			end = blocks[i+1].start
		}
		if strings.HasPrefix(text[start:end], "\n") {
			start++
		}

		n := len(b.Blocks)
		if err := b.Add(pipeline.BlockTable, 0, text[start:end]); err != nil {
			return err
		}
		if len(b.Blocks) == n {
			continue
		}

		var own grid.Writer
		cells.CopyTo(&own, start, end)

		block := &b.Blocks[n]
		block.Cells = own.String()
		if s.hasHead() && s.headEnd < end {
			block.Header = block.Start + s.headEnd - start
		}
	}
	return nil
}
