// Package locate finds a passage of extracted text among the characters of its page.
//
// Extracted text is not a copy of the page: columns are reordered, hyphenated words are joined, and each row of a
// table names its columns. So only letters and digits are compared, and a passage is matched in pieces. The longest
// pieces go first, as in greedy string tiling, and single words fill the gaps.
//
// The package is pure.
package locate

import (
	"cmp"
	"slices"
	"unicode"

	"golang.org/x/text/unicode/norm"
)

// Rect is a rectangle in any unit that is the same for both axes.
type Rect struct{ MinX, MinY, MaxX, MaxY float32 }

func (r Rect) union(o Rect) Rect {
	return Rect{min(r.MinX, o.MinX), min(r.MinY, o.MinY), max(r.MaxX, o.MaxX), max(r.MaxY, o.MaxY)}
}

func (r Rect) isEmpty() bool { return r.MinX >= r.MaxX && r.MinY >= r.MaxY }

// distance returns the width of the gap between two rectangles, which is negative if they overlap.
func (r Rect) distance(o Rect) float32 {
	return max(r.MinX-o.MaxX, o.MinX-r.MaxX, r.MinY-o.MaxY, o.MinY-r.MaxY)
}

// Glyph is a character of a page, or white space between its words. A line feed ends a line.
type Glyph struct {
	Rune rune
	Box  Rect
}

// Match is where a passage is on a page.
type Match struct {
	Lines []Rect
	// Share is the part of the passage's context that was found, from 0 to 1.
	Share float64
}

const (
	// minTile is the number of letters from which a piece is taken wherever it is: about three words.
	minTile = 12
	// maxCandidates bounds the work on a page that repeats itself.
	maxCandidates = 64
	// minUniqueWord is the length from which a word is taken because the page has it only once.
	minUniqueWord = 3
	// maxWordPasses bounds how far a match grows backwards, by one word in each pass.
	maxWordPasses = 4
	// maxLineGap is the widest gap within one box, as a multiple of the height of its line.
	maxLineGap = 2
)

// Find returns the lines of the bytes start to end of context. The rest of context tells repeated phrases apart.
func Find(page []Glyph, context string, start, end int) Match {
	var glyphs []Glyph
	var offsets []int
	for offset, r := range context {
		glyphs = append(glyphs, Glyph{Rune: r})
		offsets = append(offsets, offset)
	}

	a := newAlignment(fold(page), fold(glyphs))
	a.matchTiles()
	for range maxWordPasses {
		if !a.matchWords() {
			break
		}
	}

	var found int
	var selected []int
	for i, at := range a.pageIndex {
		if at < 0 {
			continue
		}
		found++
		if offset := offsets[a.text.letters[i].glyph]; start <= offset && offset < end {
			selected = append(selected, at)
		}
	}

	slices.Sort(selected)
	return Match{Lines: a.page.lines(selected), Share: float64(found) / float64(max(len(a.pageIndex), 1))}
}

// letter has the position of a letter or digit.
type letter struct {
	glyph      int // its index in the input
	line       int
	box        Rect // with the punctuation next to it
	startsWord bool
}

// foldedText is the letters and digits of a text, in lower case and without accents or ligatures.
type foldedText struct {
	runes   []rune
	letters []letter
}

func fold(glyphs []Glyph) (t foldedText) {
	line, inWord := 0, false
	afterSpace := true
	var opening []Rect // punctuation before the next letter

	for i, g := range glyphs {
		if unicode.IsSpace(g.Rune) {
			if g.Rune == '\n' {
				line++
			}
			inWord, afterSpace, opening = false, true, nil
			continue
		}

		for _, r := range norm.NFKD.String(string(g.Rune)) {
			switch {
			case unicode.IsLetter(r) || unicode.IsDigit(r):
				l := letter{glyph: i, line: line, box: g.Box, startsWord: !inWord || isIdeograph(r)}
				for _, box := range opening {
					l.box = l.box.union(box)
				}
				t.runes = append(t.runes, unicode.ToLower(r))
				t.letters = append(t.letters, l)
				inWord, afterSpace, opening = !isIdeograph(r), false, nil
			case unicode.IsMark(r) || g.Box.isEmpty():
				inWord = inWord && unicode.IsMark(r)
			case afterSpace:
				opening = append(opening, g.Box)
			default:
				last := &t.letters[len(t.letters)-1]
				last.box = last.box.union(g.Box)
				inWord = false
			}
		}
	}
	return t
}

// isIdeograph reports whether a letter is of a script without spaces, in which each counts as a word.
func isIdeograph(r rune) bool { return unicode.In(r, unicode.Han, unicode.Hiragana, unicode.Katakana) }

// span is the letters from one index up to another.
type span struct{ from, to int }

func (t foldedText) words() (words []span) {
	for i, l := range t.letters {
		if l.startsWord {
			words = append(words, span{from: i})
		}
		words[len(words)-1].to = i + 1
	}
	return words
}

// lines merges the boxes of letters, given their ascending indexes.
func (t foldedText) lines(indexes []int) (lines []Rect) {
	var previous letter
	for _, i := range indexes {
		l := t.letters[i]
		if l.box.isEmpty() {
			continue
		}

		if last := len(lines) - 1; last >= 0 && l.line == previous.line && continuesLine(lines[last], l.box) {
			lines[last] = lines[last].union(l.box)
		} else {
			lines = append(lines, l.box)
		}
		previous = l
	}
	return lines
}

// continuesLine reports whether a box is close to a line, which may run in any direction.
func continuesLine(line, next Rect) bool {
	both := line.union(next)
	height := min(both.MaxX-both.MinX, both.MaxY-both.MinY)
	ownHeight := max(next.MaxX-next.MinX, next.MaxY-next.MinY)
	return line.distance(next) <= maxLineGap*min(height, ownHeight)
}

// alignment pairs letters of a text with letters of a page, each at most once.
type alignment struct {
	page, text foldedText
	pageIndex  []int  // by letter of the text; -1 if it has no partner
	taken      []bool // by letter of the page
}

func newAlignment(page, text foldedText) *alignment {
	return &alignment{
		page:      page,
		text:      text,
		pageIndex: slices.Repeat([]int{-1}, len(text.runes)),
		taken:     make([]bool, len(page.runes)),
	}
}

// tile is a piece that the text and the page have in common.
type tile struct{ text, page, length int }

func (a *alignment) isFree(text, page int) bool { return a.pageIndex[text] < 0 && !a.taken[page] }

func (a *alignment) pair(t tile) {
	for i := range t.length {
		a.pageIndex[t.text+i] = t.page + i
		a.taken[t.page+i] = true
	}
}

// matchTiles pairs the long common pieces. Of a piece that overlaps a longer one, the rest counts if it is still long.
func (a *alignment) matchTiles() {
	size := min(minTile, len(a.text.runes))
	tiles := a.commonPieces(size)
	slices.SortStableFunc(tiles, func(x, y tile) int { return cmp.Compare(y.length, x.length) })

	for _, t := range tiles {
		for from := 0; from < t.length; {
			to := from
			for to < t.length && a.isFree(t.text+to, t.page+to) {
				to++
			}
			if to-from >= size {
				a.pair(tile{text: t.text + from, page: t.page + from, length: to - from})
			}
			from = to + 1
		}
	}
}

// commonPieces returns the common pieces of at least size letters that cannot be extended.
func (a *alignment) commonPieces(size int) (tiles []tile) {
	if size == 0 {
		return nil
	}
	page, text := a.page.runes, a.text.runes

	places := map[string][]int{}
	for at := 0; at+size <= len(page); at++ {
		if key := string(page[at : at+size]); len(places[key]) < maxCandidates {
			places[key] = append(places[key], at)
		}
	}

	for i := 0; i+size <= len(text); i++ {
		for _, at := range places[string(text[i:i+size])] {
			if i > 0 && at > 0 && text[i-1] == page[at-1] {
				continue // part of a piece that starts earlier
			}

			length := size
			for i+length < len(text) && at+length < len(page) && text[i+length] == page[at+length] {
				length++
			}
			tiles = append(tiles, a.trim(tile{text: i, page: at, length: length}))
		}
	}
	return tiles
}

// trim drops the few letters by which a piece reaches into the words next to it. They are equal only by chance.
func (a *alignment) trim(t tile) tile {
	const maxChance = 3
	isBoundary := func(i int) bool { return i == len(a.text.letters) || a.text.letters[i].startsWord }

	for n := range min(maxChance+1, t.length) {
		if isBoundary(t.text + n) {
			t = tile{text: t.text + n, page: t.page + n, length: t.length - n}
			break
		}
	}
	for n := range min(maxChance+1, t.length) {
		if isBoundary(t.text + t.length - n) {
			t.length -= n
			break
		}
	}
	return t
}

// matchWords pairs the remaining words, such as the cells of a table, if they are next to a match or unique on the
// page. It reports whether it has paired any.
func (a *alignment) matchWords() (changed bool) {
	places := map[string][]span{}
	for _, w := range a.page.words() {
		key := string(a.page.runes[w.from:w.to])
		places[key] = append(places[key], w)
	}

	for _, w := range a.text.words() {
		if !slices.Contains(a.pageIndex[w.from:w.to], -1) {
			continue
		}

		candidates := places[string(a.text.runes[w.from:w.to])]
		isUnique := len(candidates) == 1 && w.to-w.from >= minUniqueWord
		for _, c := range candidates {
			adjoins := c.from > 0 && a.taken[c.from-1] || c.to < len(a.taken) && a.taken[c.to]
			if (isUnique || adjoins) && slices.Contains(a.taken[c.from:c.to], false) {
				a.pair(tile{text: w.from, page: c.from, length: w.to - w.from})
				changed = true
				break
			}
		}
	}
	return changed
}
