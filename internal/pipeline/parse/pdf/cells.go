package pdf

import (
	"slices"
	"strings"
	"unicode"

	"granary.dev/granary/internal/lazyregexp"
)

// Gaps between the words of a line, in ems.
const (
	// cellGap is the gap above which words are in different cells. A space is 0.25 to 0.6 em wide.
	cellGap = 0.9
	// sentenceGap replaces cellGap after the end of a sentence, where typists put two spaces.
	sentenceGap = 1.5
	// maxJustifiedGap is the widest space in justified text.
	maxJustifiedGap = 3
)

func gapBetween(a, b pdfCell) float32 { return max(b.left-a.right, a.left-b.right) }

// cellsOfWords groups the words of a line into cells, which wide gaps separate.
func cellsOfWords(words []pdfCell, size float32) []pdfCell {
	if size <= 0 || isJustified(words, size) {
		return []pdfCell{mergeCells(words)}
	}

	var cells []pdfCell
	from := 0
	for i := 1; i < len(words); i++ {
		if separatesCells(words[i-1], words[i], size) {
			cells = append(cells, mergeCells(words[from:i]))
			from = i
		}
	}
	if len(words) > 0 {
		cells = append(cells, mergeCells(words[from:]))
	}
	return joinMarker(cells)
}

// separatesCells reports whether the gap between two adjacent words is too wide for a space.
func separatesCells(a, b pdfCell, size float32) bool {
	gap := gapBetween(a, b)
	if gap > sentenceGap*size {
		return true
	}
	return gap > cellGap*size && (!endsSentence(a.text) || !hasLetter(b.text))
}

// joinMarker merges a bullet or section number with the text after it, so that a list does not look like a
// table of two columns.
func joinMarker(cells []pdfCell) []pdfCell {
	if len(cells) != 2 {
		return cells
	}

	marker, text := cells[0].text, cells[1].text
	isListMarker := isBullet(marker+" ") && !strings.Contains(marker, " ")
	isSectionNumber := sectionDepth(marker+" ") > 1 && hasLetter(text)
	if isListMarker || isSectionNumber {
		return []pdfCell{mergeCells(cells)}
	}
	return cells
}

// isJustified reports whether words are justified prose rather than cells: their spaces are stretched equally,
// and at least half of them begin in lower case.
func isJustified(words []pdfCell, size float32) bool {
	if len(words) < 3 {
		return false
	}

	firstGap := gapBetween(words[0], words[1])
	tolerance := size / 5
	lowercase := 0
	for i := 1; i < len(words); i++ {
		gap := gapBetween(words[i-1], words[i])
		if gap > maxJustifiedGap*size || distance(gap, firstGap) > tolerance {
			return false
		}
		if startsLower(words[i].text) {
			lowercase++
		}
	}
	return lowercase*2 >= len(words)-1
}

// mergeCells joins cells with spaces. The result keeps them as its words, so that a table can split it again.
func mergeCells(cells []pdfCell) pdfCell {
	if len(cells) == 0 {
		return pdfCell{}
	}

	c := cells[0]
	texts := make([]string, len(cells))
	for i, w := range cells {
		texts[i] = w.text
		c.left = min(c.left, w.left)
		c.right = max(c.right, w.right)
	}

	c.text = strings.Join(texts, " ")
	if len(cells) > 1 {
		c.words = cells
	}
	return c
}

// setCells replaces the content of a line, and updates its text and extent.
func (l *pdfLine) setCells(cells []pdfCell) {
	all := mergeCells(cells)
	l.text = all.text
	l.left, l.right = all.left, all.right

	if len(cells) > 1 {
		l.cells, l.words = cells, nil
	} else {
		l.cells, l.words = nil, all.words
	}
}

// allCells returns the cells of a line. A line without wide gaps is one cell.
func (l pdfLine) allCells() []pdfCell {
	if l.cells != nil {
		return l.cells
	}
	return []pdfCell{{text: l.text, left: l.left, right: l.right, words: l.words}}
}

// allWords returns the words of a line, as far as their positions are known.
func (l pdfLine) allWords() (words []pdfCell) {
	for _, c := range l.allCells() {
		words = append(words, c.allWords()...)
	}
	return words
}

// insertWord adds a word to the cell of a neighboring word.
func (l *pdfLine) insertWord(word, neighbor pdfCell) {
	cells, nearest := l.allCells(), 0
	for i, c := range cells {
		if gapBetween(c, neighbor) < gapBetween(cells[nearest], neighbor) {
			nearest = i
		}
	}

	words := cells[nearest].allWords()
	at := slices.IndexFunc(words, func(w pdfCell) bool { return w.left > word.left })
	if at < 0 {
		at = len(words)
	}
	cells[nearest] = mergeCells(slices.Concat(words[:at], []pdfCell{word}, words[at:]))
	l.setCells(cells)
}

func startsLower(s string) bool { return strings.IndexFunc(s, unicode.IsLower) == 0 }

// setWords replaces the content of a line with words, grouped into cells. Wide gaps, dot leaders, clips and the
// vertical rules at the given x positions separate the cells.
func (l *pdfLine) setWords(words []pdfCell, rules []float32) {
	// A single rule is not a table border: it is the bar of a quotation, or divides columns of text.
	if len(rules) < 2 {
		rules = nil
	}

	var cells []pdfCell
	for i, part := range cutAtLeaders(words, l.size) {
		l.leader = i > 0

		from := 0
		for k := 1; k < len(part); k++ {
			if part[k-1].clipped || hasRuleBetween(part[k-1], part[k], rules) {
				cells = append(cells, cellsOfWords(part[from:k], l.size)...)
				from = k
			}
		}
		if len(part) > 0 {
			cells = append(cells, cellsOfWords(part[from:], l.size)...)
		}
	}
	l.setCells(cells)
}

// hasRuleBetween reports whether one of the vertical rules runs between two adjacent words.
func hasRuleBetween(a, b pdfCell, rules []float32) bool {
	const tolerance = 1 // points by which a word's box may overlap the rule
	return slices.ContainsFunc(rules, func(x float32) bool { return a.right-tolerance <= x && x <= b.left+tolerance })
}

// Thresholds for dot leaders, such as the one in "Sales ........ 12".
const (
	// minLeader is the minimum number of dots in a leader. Fewer are usually an ellipsis.
	minLeader = 5
	// minSparseLeaderWidth is the width in ems above which even three dots are a leader.
	minSparseLeaderWidth = 2
	// maxLeaderGap is the widest gap between the dots of a leader, in ems.
	maxLeaderGap = 1.8
)

var leader = lazyregexp.New(`[.…]{5,}|…{2,}\.*`)

// cutAtLeaders removes dot leaders, and returns the groups of words between them.
func cutAtLeaders(words []pdfCell, size float32) (parts [][]pdfCell) {
	mayBeLeader := func(w pdfCell) bool { return w.text == "." || dotsIn(w.text) >= minLeader }
	if !slices.ContainsFunc(words, mayBeLeader) {
		return [][]pdfCell{words}
	}

	var part []pdfCell
	for i := 0; i < len(words); i++ {
		if n := leaderLength(words[i:], size); n > 0 {
			parts = append(parts, part)
			part = nil
			i += n - 1
			continue
		}

		before, after, found := cutWordAtLeader(words[i], size)
		if !found {
			part = append(part, words[i])
			continue
		}

		if before.text != "" {
			part = append(part, before)
		}
		parts = append(parts, part)
		part = nil
		if after.text != "" {
			part = append(part, after)
		}
	}
	return joinAtBlanks(append(parts, part))
}

// leaderLength returns how many of the first words consist of dots and form a leader, or 0.
func leaderLength(words []pdfCell, size float32) int {
	n, dots := 0, 0
	for ; n < len(words); n++ {
		onlyDots := strings.Trim(words[n].text, ".…·") == ""
		adjacent := n == 0 || words[n].left-words[n-1].right < maxLeaderGap*size
		if !onlyDots || !adjacent {
			break
		}
		dots += dotsIn(words[n].text)
	}

	if dots >= minLeader || dots > 2 && words[n-1].right-words[0].left > minSparseLeaderWidth*size {
		return n
	}
	return 0
}

// cutWordAtLeader splits a word around a leader that touches it, as in "Sales.......12". The widths of the two
// parts are estimated at half an em for each character.
func cutWordAtLeader(w pdfCell, size float32) (before, after pdfCell, found bool) {
	at := leader.FindStringIndex(w.text)
	if at == nil {
		return before, after, false
	}

	before, after = w, w
	before.text = w.text[:at[0]]
	before.right = min(w.left+float32(runeCount(before.text))*size/2, w.right)
	after.text = w.text[at[1]:]
	after.left = max(w.right-float32(runeCount(after.text))*size/2, w.left)
	return before, after, true
}

// joinAtBlanks rejoins a sentence in a form whose dots are blanks to fill in, not leaders: "Born in … on …".
func joinAtBlanks(parts [][]pdfCell) [][]pdfCell {
	out := parts[:1]
	for _, part := range parts[1:] {
		last := len(out) - 1

		// A single word after the only leader is a value, even in lower case, such as the page number "iv".
		isValue := len(part) == 1 && len(parts) == 2
		if len(out[last]) == 0 || !continuesSentence(part) || isValue {
			out = append(out, part)
			continue
		}

		blank := pdfCell{text: "…", left: out[last][len(out[last])-1].right, right: part[0].left}
		out[last] = append(append(out[last], blank), part...)
	}
	return out
}

// continuesSentence reports whether words begin in lower case, with punctuation, or with a footnote mark.
func continuesSentence(words []pdfCell) bool {
	return len(words) > 0 && (startsLower(words[0].text) || strings.ContainsAny(words[0].text[:1], ",;^"))
}

func dotsIn(s string) int {
	return strings.Count(s, ".") + strings.Count(s, "·") + 3*strings.Count(s, "…")
}
