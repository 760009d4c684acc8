package core

import (
	"fmt"
	"strings"
	"unicode/utf8"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/grid"
)

// Check verifies the invariants of a result, which package parse documents. It is used by tests, and on the
// response of a sandbox worker, which may be corrupt.
func Check(p *pipeline.Parsed) error {
	if !utf8.ValidString(p.Text) {
		return fmt.Errorf("text is not valid UTF-8")
	}
	if i := strings.IndexFunc(p.Text, isControl); i >= 0 {
		return fmt.Errorf("control character at %d", i)
	}
	end := 0
	for i, b := range p.Blocks {
		switch {
		case b.Start < end || b.End <= b.Start || b.End > len(p.Text):
			return fmt.Errorf("block %d [%d:%d] out of order, empty or outside of the text", i, b.Start, b.End)
		case strings.TrimSpace(p.Text[end:b.Start]) != "":
			return fmt.Errorf("text outside of blocks before block %d", i)
		case !utf8.RuneStart(p.Text[b.Start]) || b.End < len(p.Text) && !utf8.RuneStart(p.Text[b.End]):
			return fmt.Errorf("block %d splits a character", i)
		case b.Kind > pipeline.BlockFigure:
			return fmt.Errorf("block %d is of unknown kind %d", i, b.Kind)
		case (b.Kind == pipeline.BlockHeading) != (b.Level > 0) || b.Level < 0 || b.Level > 6:
			return fmt.Errorf("block %d has level %d", i, b.Level)
		case b.Header != 0 && (b.Header <= b.Start || b.Header > b.End || b.Kind != pipeline.BlockTable):
			return fmt.Errorf("block %d has a header that ends at %d", i, b.Header)
		case !hasValidCells(p.Text[b.Start:b.End], b.Cells):
			return fmt.Errorf("block %d has a cell outside of its text", i)
		case b.Page < 0 || b.Page > p.Pages:
			return fmt.Errorf("block %d is on page %d of %d", i, b.Page, p.Pages)
		case b.Figure != nil && !isValidFigure(b):
			return fmt.Errorf("block %d has an invalid figure", i)
		case b.Time != nil && (b.Time.Start < 0 || b.Time.End < b.Time.Start):
			return fmt.Errorf("block %d lasts from %v to %v", i, b.Time.Start, b.Time.End)
		}
		for _, l := range b.Links {
			if !isValidLink(p.Text[b.Start:b.End], l) {
				return fmt.Errorf("block %d has an invalid link", i)
			}
		}
		end = b.End
	}
	if strings.TrimSpace(p.Text[end:]) != "" {
		return fmt.Errorf("text outside of blocks at the end")
	}
	return nil
}

func isValidFigure(b pipeline.Block) bool {
	f := b.Figure
	hasValidBox := f.Box.IsZero() || f.Box.IsValid()
	describedInside := 0 <= f.Described && f.Described < b.End-b.Start
	return pipeline.IsFigureID(f.ID) && hasValidBox && describedInside
}

func hasValidCells(text, cells string) bool {
	reader := grid.NewReader(cells, 0)
	for c, ok := reader.Next(); ok; c, ok = reader.Next() {
		if c.Start >= c.End || c.End > len(text) || !utf8.ValidString(text[c.Start:c.End]) {
			return false
		}
	}
	return true
}
