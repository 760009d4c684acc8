package core

import (
	"strings"

	"granary.dev/granary/internal/pipeline"
)

// tableSection is the text from one header to the next. Its chunks repeat the bytes [start, headEnd): titles, and a
// header that labels no values.
type tableSection struct{ start, headEnd int }

func (s tableSection) hasHead() bool { return s.headEnd > s.start }

// blocks joins the sections that have nothing to repeat.
func (t *TableText) blocks() []tableSection {
	const minBytes = 400 // a shorter section further down is rather a part of a form, and fits into one chunk

	blocks := []tableSection{{}}
	for i, s := range t.sections {
		if s.start == 0 {
			blocks[0] = s
			continue
		}

		if t.endOf(t.sections, i)-s.headEnd < minBytes {
			s.headEnd = 0
		}
		if s.hasHead() || blocks[len(blocks)-1].hasHead() {
			blocks = append(blocks, s)
		}
	}
	return blocks
}

func (t *TableText) endOf(sections []tableSection, i int) int {
	if i+1 < len(sections) {
		return sections[i+1].start
	}
	return t.Len()
}

// addTableBlocks adds the text of t, and marks the lines that chunks repeat.
func (b *Builder) addTableBlocks(t *TableText) error {
	text, blocks := t.String(), t.blocks()
	for i, s := range blocks {
		n := len(b.Blocks)
		if err := b.Add(pipeline.BlockTable, 0, text[s.start:t.endOf(blocks, i)]); err != nil {
			return err
		}
		if len(b.Blocks) == n || !s.hasHead() {
			continue
		}

		// Add has cleaned the text likewise.
		head := strings.TrimSpace(StripControl(strings.ToValidUTF8(text[s.start:s.headEnd], "\uFFFD")))
		if block := &b.Blocks[n]; head != "" && block.Start+len(head) < block.End {
			block.Header = block.Start + len(head)
		}
	}
	return nil
}
