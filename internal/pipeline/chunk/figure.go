package chunk

import (
	"slices"

	"granary.dev/granary/internal/pipeline"
)

// A figure is packed with the text next to it, which says what it is about. That text is not copied, so a figure
// adds no near-duplicate of another chunk. The rules are:
//
//   - A chunk has at most one figure.
//   - A figure joins the text before it while there is room, and otherwise repeats its last sentence.
//   - A figure chunk ends before the next heading, and before text that leads up to another figure.
//   - A short page with one figure, such as a slide, is one chunk.

// addFigure adds a figure as one unit. If its text is too long for any chunk, only the first part is the figure.
// A generated description is never cut, because only its own chunk marks it as generated.
func (p *packer) addFigure(b pipeline.Block, size int) {
	whole, first := span{b.Start, b.End}, len(p.units)
	isDescribed := b.Figure != nil && b.Figure.Described > 0

	if size <= p.maxBlock || isDescribed {
		p.addUnit(b, whole, size, false)
	} else {
		p.addSpans(b, sentences(p.doc.Text, whole, nil), false)
	}

	for i := first + 1; i < len(p.units); i++ {
		p.units[i].kind = pipeline.BlockParagraph
	}
	p.units[first].figure = b.Figure
}

// planFigures decides where the chunks with figures begin and end.
func (p *packer) planFigures() {
	for from := 0; from < len(p.units); {
		to := from + 1
		for to < len(p.units) && !p.startsPage(to) {
			to++
		}
		p.planPage(p.units[from:to])
		from = to
	}
}

func (p *packer) planPage(units []unit) {
	size, figures := 0, 0
	for i, u := range units {
		size += u.cost
		if u.figure != nil {
			figures++
			p.planFigure(units, i)
		}
	}

	if isShortPage := units[0].page > 0 && size <= p.maxPlain; isShortPage && figures == 1 {
		for i := range units {
			units[i].keepsChunk = true
		}
	}
}

// planFigure marks the unit after figure i at which the next chunk must begin.
func (p *packer) planFigure(units []unit, i int) {
	units[i].keepsChunk = true
	if i+1 == len(units) {
		return
	}
	if units[i].figure.Described > 0 {
		units[i+1].startsChunk = true
		return
	}

	// Find what follows in the same section: text up to its end, or up to another figure.
	next, between := i+1, 0
	for next < len(units) && units[next].figure == nil && units[next].kind != pipeline.BlockHeading {
		between += units[next].cost
		next++
	}
	if next == len(units) || units[next].figure == nil {
		return
	}

	// Text between two figures belongs to the second one, as the steps of a manual do, unless the first has none.
	hasTextBefore := i > 0 && units[i-1].figure == nil && units[i-1].kind != pipeline.BlockHeading
	if hasTextBefore && between+units[next].cost <= p.maxPlain {
		units[i+1].startsChunk = true
	}
}

// figureNeedsLead reports whether a figure follows the chunk of units [start, end), and may repeat the end of its
// text. The text in the chunk of another figure is about that one.
func (p *packer) figureNeedsLead(start, end int) bool {
	isFigure := func(u unit) bool { return u.figure != nil }
	return isFigure(p.units[end]) && !slices.ContainsFunc(p.units[start:end], isFigure)
}

// endsFigureChunk reports whether a chunk that has a figure must end before u.
func endsFigureChunk(u unit) bool {
	return u.figure != nil || u.startsChunk || u.kind == pipeline.BlockHeading && !u.keepsChunk
}

// setFigure gives a chunk the figure among its units, if there is one.
func setFigure(c *pipeline.Chunk, units []unit) {
	for _, u := range units {
		if u.figure == nil {
			continue
		}

		c.Kind = pipeline.BlockFigure
		c.Figure = new(*u.figure)
		if c.Figure.Described > 0 {
			c.Figure.Described += len(c.Text) - (c.End - u.start)
		}
	}
}
