package pdf

import (
	"cmp"
	"slices"
	"strings"
)

const (
	// maxOrdered is the maximum number of blocks on a page that is reordered, which takes quadratic time.
	maxOrdered = 400
	// maxBlockPitch is the distance between baselines, in ems, from which lines are in different blocks.
	maxBlockPitch = 2.2
	// lineAscent is the approximate height of letters above the baseline, in ems.
	lineAscent = 0.6
	// minColumnWidth is the width in ems of the narrowest column of running text.
	minColumnWidth = 8
	// maxColumnIndent is the largest indent within a column, in ems.
	maxColumnIndent = 3
	// minTypedRule is the minimum length of a row of dashes that counts as a horizontal rule.
	minTypedRule = 20
)

// arrange detects the tables of a page, and returns its lines in reading order.
func arrange(lines []pdfLine, rules []pdfBox) []pdfLine {
	// Typewritten tables draw their rules with characters.
	lines = slices.DeleteFunc(lines, func(l pdfLine) bool {
		if !l.isTypedRule() {
			return false
		}
		rules = append(rules, pdfBox{l.left, l.base, l.right, l.base})
		return true
	})

	rtlLines := 0
	for _, l := range lines {
		if l.rtl {
			rtlLines++
		}
	}
	rtl := 2*rtlLines > len(lines)

	// Remove the gaps that would make running text look like a table.
	lines = joinDropCaps(withoutLineNumbers(lines, rules))
	joinStretchedLines(lines)
	lines = separateCaptions(lines)

	// Tables come first, or their columns would be read one after another like columns of text.
	lines = withTables(levelColumnNames(lines, rules), rules, rtl)
	lines = inReadingOrder(splitAtGutters(lines), rtl)
	lines = joinTables(lines)

	// The positions of words are no longer needed, and the lines of all pages stay in memory.
	for i := range lines {
		lines[i].words = nil
		for k := range lines[i].cells {
			lines[i].cells[k].words = nil
		}
	}
	return lines
}

func (l pdfLine) isTypedRule() bool {
	return l.hasPosition() && len(l.text) >= minTypedRule && strings.Trim(l.text, "-=_ ") == ""
}

// textBlock is a run of lines that were drawn one below the other.
type textBlock struct {
	lines    []pdfLine
	lead     []pdfLine // lines without a position that were drawn just before it
	box      pdfBox    // mirrored on a right-to-left page
	drawn    int       // its place in drawing order
	isColumn bool      // it is running text, rather than labels or values
}

func (b textBlock) size() float32 { return b.lines[len(b.lines)/2].size }

// blocksOf splits lines, which are in drawing order, into blocks. It also returns the lines that belong after all
// blocks, such as rotated ones.
func blocksOf(lines []pdfLine, rtl bool) (blocks []textBlock, rest []pdfLine) {
	var lead []pdfLine
	for _, l := range lines {
		box := pdfBox{l.left, l.lastBase, l.right, l.base + lineAscent*l.size}
		if rtl {
			box.left, box.right = -box.right, -box.left
		}

		switch last := len(blocks) - 1; {
		case l.stamp || l.isRotated():
			rest = append(rest, l)
		case !l.hasPosition():
			lead = append(lead, l)
		case last >= 0 && lead == nil && blocks[last].isContinuedBy(l):
			blocks[last].lines = append(blocks[last].lines, l)
			blocks[last].box = blocks[last].box.union(box)
		default:
			blocks = append(blocks, textBlock{lines: []pdfLine{l}, lead: lead, box: box, drawn: len(blocks)})
			lead = nil
		}
	}

	markColumns(blocks)
	return blocks, append(lead, rest...)
}

// isContinuedBy reports whether l is the next line of a block. A title or a footnote is set off in another size.
func (b textBlock) isContinuedBy(l pdfLine) bool {
	last := b.lines[len(b.lines)-1]
	smaller, larger := min(last.size, l.size), max(last.size, l.size)
	isSetOff := smaller < maxFootnoteSize*larger && last.lastBase-l.base > maxHeadingPitch*smaller
	return last.continuesBlock(l) && !isSetOff
}

// continuesBlock reports whether next is directly below l. Lines without positions form blocks of their own.
func (l pdfLine) continuesBlock(next pdfLine) bool {
	if !l.hasPosition() || !next.hasPosition() {
		return l.hasPosition() == next.hasPosition()
	}

	pitch := l.lastBase - next.base
	overlaps := l.left < next.right && next.left < l.right
	return overlaps && pitch > 0 && pitch < maxBlockPitch*min(l.size, next.size)
}

// markColumns finds the running text among blocks in drawing order. Short paragraphs, list items and double-spaced
// lines count together with those that were drawn below them.
func markColumns(blocks []textBlock) {
	const minLines = 3

	for from, to := 0, 1; to <= len(blocks); to++ {
		if to < len(blocks) {
			a, b := blocks[to-1], blocks[to]
			gap := a.box.bottom - b.box.top
			if gap > 0 && gap < maxParagraphPitch*b.size() &&
				distance(a.box.left, b.box.left) < maxColumnIndent*b.size() {
				continue
			}
		}

		wide := 0
		for _, b := range blocks[from:to] {
			wide += b.countWideLines()
		}
		for ; from < to; from++ {
			b := &blocks[from]
			isWrapped := len(b.lines) > 1 && runsOn(b.lines[0].text, b.lines[1].text)
			b.isColumn = b.countWideLines() > 0 && (wide >= minLines || isWrapped)
		}
	}
}

func (b textBlock) countWideLines() (n int) {
	for _, l := range b.lines {
		if !l.isTabular() && l.width() >= minColumnWidth*l.size {
			n++
		}
	}
	return n
}

// precedes reports whether block a must be read before block b. The order is partial: both precedes(a, b) and
// precedes(b, a) may be false.
func precedes(a, b textBlock) bool {
	drawnFirst := a.drawn < b.drawn

	// Within a column, read from top to bottom. Drawing order decides between blocks that overlap.
	if sameColumn := a.box.left < b.box.right && b.box.left < a.box.right; sameColumn {
		return a.box.bottom >= b.box.top || drawnFirst && b.box.bottom < a.box.top
	}

	bothColumns := a.isColumn && b.isColumn
	inEarlierColumn := a.box.left < b.box.left
	above := a.box.bottom > b.box.top
	below := b.box.bottom > a.box.top
	switch {
	case above || below:
		// The blocks are diagonal to each other. Keep the drawing order if the positions support it.
		return drawnFirst && (above || bothColumns && inEarlierColumn)
	case bothColumns:
		return inEarlierColumn
	}
	return drawnFirst
}

// inReadingOrder sorts the lines of a page, which are in drawing order.
func inReadingOrder(lines []pdfLine, rtl bool) []pdfLine {
	blocks, rest := blocksOf(lines, rtl)
	switch {
	case len(blocks) > maxOrdered:
	case hasColumns(blocks):
		blocks = orderColumns(blocks)
	default:
		blocks = sortTopologically(blocks)
	}

	out := lines[:0]
	for _, b := range blocks {
		out = append(append(out, b.lead...), b.lines...)
	}
	return append(out, rest...)
}

// sortTopologically sorts blocks by [precedes]. Wherever their positions allow, it keeps the drawing order, which
// usually keeps labels with their values.
func sortTopologically(blocks []textBlock) []textBlock {
	slices.SortFunc(blocks, func(a, b textBlock) int { return cmp.Compare(a.drawn, b.drawn) })

	// waitsFor counts the unread blocks that must precede each block, and under those that are directly above it.
	const done = -1
	waitsFor, under := make([]int, len(blocks)), make([]int, len(blocks))
	addToSuccessors := func(i, delta int) {
		for k, b := range blocks {
			if k == i || waitsFor[k] == done || !precedes(blocks[i], b) {
				continue
			}
			waitsFor[k] += delta
			if above := blocks[i].box; above.bottom > b.box.top && above.intersection(b.box).width() > 0 {
				under[k] += delta
			}
		}
	}
	for i := range blocks {
		addToSuccessors(i, 1)
	}

	out := make([]textBlock, 0, len(blocks))
	for range blocks {
		next := slices.Index(waitsFor, 0)
		if next < 0 {
			next = slices.Index(under, 0) // breaks a cycle
		}
		if next < 0 {
			next = slices.IndexFunc(waitsFor, func(n int) bool { return n != done })
		}

		out = append(out, blocks[next])
		waitsFor[next], under[next] = done, done
		addToSuccessors(next, -1)
	}
	return out
}
