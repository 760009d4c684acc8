package pdf

import (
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

	// Tables come first, or their columns would be read one after another like columns of text.
	lines = withTables(lines, rules, rtl)
	lines = inReadingOrder(lines, rtl)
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
	lines []pdfLine
	box   pdfBox
}

// blocksOf splits lines, which are in drawing order, into blocks.
func blocksOf(lines []pdfLine) (blocks []textBlock) {
	from := 0
	for i, l := range lines {
		if i == 0 || !lines[i-1].continuesBlock(l) {
			from = i
			box := pdfBox{l.left, l.lastBase, l.right, l.base + lineAscent*l.size}
			blocks = append(blocks, textBlock{lines: lines[i : i+1], box: box})
			continue
		}

		b := &blocks[len(blocks)-1]
		b.lines = lines[from : i+1]
		b.box.left = min(b.box.left, l.left)
		b.box.right = max(b.box.right, l.right)
		b.box.bottom = l.lastBase
	}
	return blocks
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

// isColumn reports whether a block is a column of running text, rather than labels or values. It skips the
// first line, which may be a short heading.
func (b textBlock) isColumn() bool {
	const (
		minLines     = 4
		maxLabelSize = 25 // bytes
	)
	return len(b.lines) >= minLines && len(b.lines[1].text) > maxLabelSize && len(b.lines[2].text) > maxLabelSize
}

// precedes reports whether block a must be read before block b. drawnFirst says that a was drawn before b.
// The order is partial: both precedes(a, b) and precedes(b, a) may be false.
func precedes(a, b textBlock, drawnFirst, rtl bool) bool {
	// A block without a position follows everything that was drawn before it.
	if !a.lines[0].hasPosition() || !b.lines[0].hasPosition() {
		return drawnFirst && !b.lines[0].hasPosition()
	}

	// Within a column, read from top to bottom. Drawing order decides between blocks that overlap.
	if sameColumn := a.box.left < b.box.right && b.box.left < a.box.right; sameColumn {
		return a.box.bottom >= b.box.top || drawnFirst && b.box.bottom < a.box.top
	}

	bothColumns := a.isColumn() && b.isColumn()
	inEarlierColumn := (a.box.left < b.box.left) != rtl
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

// inReadingOrder sorts the blocks of a page topologically by [precedes]. Wherever their positions allow, it
// keeps the drawing order, which usually follows columns and articles.
func inReadingOrder(lines []pdfLine, rtl bool) []pdfLine {
	blocks := blocksOf(lines)
	if len(blocks) < 2 || len(blocks) > maxOrdered {
		return lines
	}

	// waitsFor counts the unread blocks that must precede each block.
	const done = -1
	waitsFor := make([]int, len(blocks))
	addToSuccessors := func(i, delta int) {
		for k, b := range blocks {
			if k != i && waitsFor[k] != done && precedes(blocks[i], b, i < k, rtl) {
				waitsFor[k] += delta
			}
		}
	}
	for i := range blocks {
		addToSuccessors(i, 1)
	}

	out := make([]pdfLine, 0, len(lines))
	for range blocks {
		next := slices.Index(waitsFor, 0)
		if next < 0 {
			// Break a cycle at the block that was drawn first.
			next = slices.IndexFunc(waitsFor, func(n int) bool { return n != done })
		}

		out = append(out, blocks[next].lines...)
		waitsFor[next] = done
		addToSuccessors(next, -1)
	}
	return out
}
