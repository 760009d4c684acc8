package pdf

import (
	"slices"
	"strings"
)

// maxOrdered is the most blocks of a page whose order is checked, which takes quadratic time.
const maxOrdered = 400

// arrange finds the tables of a page, and puts it in reading order.
func arrange(lines []pdfLine, rules []pdfBox) []pdfLine {
	lines = slices.DeleteFunc(lines, func(l pdfLine) bool { // a typist's rule
		typed := l.hasPosition() && len(l.text) >= 20 && strings.Trim(l.text, "-=_ ") == ""
		if typed {
			rules = append(rules, pdfBox{l.left, l.base, l.right, l.base})
		}
		return typed
	})
	fromRight := 0
	for _, l := range lines {
		if l.rtl {
			fromRight++
		}
	}
	rtl := 2*fromRight > len(lines)
	lines = joinTables(inReadingOrder(withTables(lines, rules, rtl), rtl))
	for i := range lines {
		lines[i].words = nil
		for k := range lines[i].cells {
			lines[i].cells[k].words = nil
		}
	}
	return lines
}

// textBlock is lines that were drawn one below the other.
type textBlock struct {
	lines []pdfLine
	box   pdfBox
}

func blocksOf(lines []pdfLine) (blocks []textBlock) {
	from := 0
	for i, l := range lines {
		box := pdfBox{l.left, l.lastBase, l.right, l.base + 0.6*l.size}
		if i > 0 && lines[i-1].continuesBlock(l) {
			b := &blocks[len(blocks)-1]
			b.lines, b.box = lines[from:i+1], pdfBox{
				min(b.box.left, box.left),
				box.bottom,
				max(b.box.right, box.right),
				b.box.top,
			}
			continue
		}
		blocks, from = append(blocks, textBlock{lines[i : i+1], box}), i
	}
	return blocks
}

// continuesBlock reports whether next is in the same block.
func (l pdfLine) continuesBlock(next pdfLine) bool {
	down := l.lastBase - next.base
	return !next.hasPosition() && !l.hasPosition() ||
		l.hasPosition() && next.hasPosition() && down > 0 && down < 2.2*min(l.size, next.size) && l.left < next.right &&
			next.left < l.right
}

// isColumn reports whether a block is a column of running text.
func (b textBlock) isColumn() bool {
	return len(b.lines) > 3 && len(b.lines[1].text) > 25 && len(b.lines[2].text) > 25
}

// precedes reports whether a must be read before b. Drawing order decides between blocks side by
// side, unless both are columns of text.
func precedes(a, b textBlock, drawnFirst, rtl bool) bool {
	switch {
	case !a.lines[0].hasPosition() || !b.lines[0].hasPosition():
		return drawnFirst && !b.lines[0].hasPosition()
	case a.box.left < b.box.right && b.box.left < a.box.right:
		return a.box.bottom >= b.box.top || drawnFirst && b.box.bottom < a.box.top
	case a.box.bottom > b.box.top || b.box.bottom > a.box.top:
		return drawnFirst &&
			(a.box.bottom > b.box.top || (a.box.left < b.box.left) != rtl && a.isColumn() && b.isColumn())
	case a.isColumn() && b.isColumn():
		return (a.box.left < b.box.left) != rtl
	}
	return drawnFirst
}

// inReadingOrder keeps the order of drawing, which usually follows columns and articles, wherever
// the positions of the blocks do not contradict it.
func inReadingOrder(lines []pdfLine, rtl bool) []pdfLine {
	blocks := blocksOf(lines)
	if len(blocks) < 2 || len(blocks) > maxOrdered {
		return lines
	}
	const done = -1
	waits := make([]int, len(blocks)) // for so many other blocks
	release := func(i, by int) {
		for k, b := range blocks {
			if k != i && waits[k] != done && precedes(blocks[i], b, i < k, rtl) {
				waits[k] += by
			}
		}
	}
	for i := range blocks {
		release(i, 1)
	}
	out := make([]pdfLine, 0, len(lines))
	for range blocks {
		next := slices.Index(waits, 0)
		if next < 0 { // a cycle
			next = slices.IndexFunc(waits, func(n int) bool { return n != done })
		}
		out, waits[next] = append(out, blocks[next].lines...), done
		release(next, -1)
	}
	return out
}
