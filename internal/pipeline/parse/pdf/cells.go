package pdf

import (
	"regexp"
	"slices"
	"strings"
	"unicode"
)

// cellGap is the gap between cells, in font sizes. A space has 0.25 to 0.6.
const cellGap = 0.9

func gapBetween(a, b pdfCell) float32 { return max(b.left-a.right, a.left-b.right) }

// cellsOfWords puts the words of a line together where no wide gap parts them.
func cellsOfWords(words []pdfCell, size float32) []pdfCell {
	wide := size * cellGap
	if size <= 0 || isJustified(words, size) {
		return []pdfCell{mergeCells(words)}
	}
	var cells []pdfCell
	from := 0
	for i := 1; i < len(words); i++ {
		gap := gapBetween(words[i-1], words[i])
		if gap > wide &&
			(gap > 1.5*size || !endsSentence(words[i-1].text) || !hasLetter(words[i].text)) { // typists set two spaces there
			cells, from = append(cells, mergeCells(words[from:i])), i
		}
	}
	if len(words) > 0 {
		cells = append(cells, mergeCells(words[from:]))
	}
	return joinMarker(cells)
}

// joinMarker makes one cell of a bullet or the number of a section and the text behind it.
func joinMarker(cells []pdfCell) []pdfCell {
	if len(cells) == 2 &&
		(isBullet(cells[0].text+" ") && !strings.Contains(cells[0].text, " ") || sectionDepth(cells[0].text+" ") > 1 && hasLetter(cells[1].text)) {
		return []pdfCell{mergeCells(cells)}
	}
	return cells
}

// isJustified tells running text whose spaces are all stretched alike.
func isJustified(words []pdfCell, size float32) bool {
	if len(words) < 3 {
		return false
	}
	first, lower := gapBetween(words[0], words[1]), 0
	for i := 1; i < len(words); i++ {
		if gap := gapBetween(words[i-1], words[i]); gap > 3*size || max(gap-first, first-gap) > size/5 {
			return false
		}
		if startsLower(words[i].text) {
			lower++
		}
	}
	return lower*2 >= len(words)-1
}

func mergeCells(cells []pdfCell) pdfCell {
	if len(cells) == 0 {
		return pdfCell{}
	}
	c := cells[0]
	texts := make([]string, len(cells))
	for i, w := range cells {
		texts[i], c.left, c.right = w.text, min(c.left, w.left), max(c.right, w.right)
	}
	if c.text = strings.Join(texts, " "); len(cells) > 1 {
		c.words = cells
	}
	return c
}

// setCells gives a line its content.
func (l *pdfLine) setCells(cells []pdfCell) {
	all := mergeCells(cells)
	l.text, l.left, l.right, l.cells, l.words = all.text, all.left, all.right, nil, all.words
	if len(cells) > 1 {
		l.cells, l.words = cells, nil
	}
}

// allCells are the cells of a line; it has one at least.
func (l pdfLine) allCells() []pdfCell {
	if l.cells != nil {
		return l.cells
	}
	return []pdfCell{{text: l.text, left: l.left, right: l.right, words: l.words}}
}

func startsLower(s string) bool { return strings.IndexFunc(s, unicode.IsLower) == 0 }

// setWords gives a line its words, in cells. Besides wide gaps, dot leaders and vertical rules
// separate these. A single rule is the bar of a quotation, or lies between columns of text.
func (l *pdfLine) setWords(words []pdfCell, rules []float32) {
	var cells []pdfCell
	for i, part := range cutAtLeaders(words, l.size) {
		l.leader = i > 0
		from := 0
		for k := 1; k < len(part) && len(rules) > 1; k++ {
			if slices.ContainsFunc(rules, func(x float32) bool {
				return part[k-1].right-1 <= x && x <= part[k].left+1
			}) {
				cells, from = append(cells, cellsOfWords(part[from:k], l.size)...), k
			}
		}
		if len(part) > 0 {
			cells = append(cells, cellsOfWords(part[from:], l.size)...)
		}
	}
	l.setCells(cells)
}

// minLeader is the least number of dots that is no ellipsis.
const minLeader = 5

var leader = regexp.MustCompile(`[.…]{5,}|…{2,}\.*`)

// cutAtLeaders removes dot leaders, and returns the words between them.
func cutAtLeaders(words []pdfCell, size float32) (parts [][]pdfCell) {
	const widest = 1.8 // gap between the dots of a leader, in font sizes
	if !slices.ContainsFunc(words, func(w pdfCell) bool { return w.text == "." || dotsIn(w.text) >= minLeader }) {
		return [][]pdfCell{words}
	}
	var part []pdfCell
	for i := 0; i < len(words); i++ {
		w, end, dots := words[i], i, 0
		for ; end < len(words) && strings.Trim(words[end].text, ".…·") == "" && (end == i || words[end].left-words[end-1].right < widest*size); end++ {
			dots += dotsIn(words[end].text)
		}
		at := leader.FindStringIndex(w.text)
		switch {
		case dots >= minLeader, dots > 2 && words[end-1].right-w.left > 2*size:
			parts, part, i = append(parts, part), nil, end-1
		case at != nil: // its dots touch a word; the widths of these are estimates
			before, after := w.text[:at[0]], w.text[at[1]:]
			head, tail := w, w
			head.text, head.right = before, min(w.left+float32(runeCount(before))*size/2, w.right)
			tail.text, tail.left = after, max(w.right-float32(runeCount(after))*size/2, w.left)
			if before != "" {
				part = append(part, head)
			}
			if parts, part = append(parts, part), nil; after != "" {
				part = append(part, tail)
			}
		default:
			part = append(part, w)
		}
	}
	return joinAtBlanks(append(parts, part))
}

// joinAtBlanks joins the parts of a sentence in a form, whose dots are a blank to fill in.
func joinAtBlanks(parts [][]pdfCell) [][]pdfCell {
	out := parts[:1]
	for _, part := range parts[1:] {
		n := len(out) - 1
		if len(part) == 0 || len(out[n]) == 0 ||
			!startsLower(part[0].text) && !strings.ContainsAny(part[0].text[:1], ",;^") ||
			len(part) == 1 && len(parts) == 2 {
			out = append(out, part)
			continue
		}
		blank := pdfCell{text: "…", left: out[n][len(out[n])-1].right, right: part[0].left}
		out[n] = append(append(out[n], blank), part...)
	}
	return out
}

func dotsIn(s string) int {
	return strings.Count(s, ".") + strings.Count(s, "·") + 3*strings.Count(s, "…")
}
