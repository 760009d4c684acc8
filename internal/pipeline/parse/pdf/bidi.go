package pdf

import (
	"cmp"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/klippa-app/go-pdfium/requests"
	"golang.org/x/text/unicode/bidi"
	"golang.org/x/text/unicode/norm"
)

// A PDF stores the positions of letters but not their reading order, and pdfium reverses only single words.
// Lines with Hebrew or Arabic are therefore rebuilt from the positions.

// pdfGlyph is a letter with its marks, a ligature, or a space.
type pdfGlyph struct {
	text        []rune
	left, right float32
}

func (g pdfGlyph) middle() float32 { return (g.left + g.right) / 2 }

func (g pdfGlyph) class() bidi.Class { return bidiClass(g.text[0]) }

func bidiClass(r rune) bidi.Class {
	p, _ := bidi.LookupRune(r)
	if c := p.Class(); c != bidi.AL {
		return c
	}
	return bidi.R
}

func isRightToLeft(r rune) bool {
	const first = 0x590
	return r >= first && bidiClass(r) == bidi.R
}

// countDirections counts the letters that are written from right to left, and the others.
func countDirections(text []rune) (right, left int) {
	for _, r := range text {
		switch {
		case !unicode.IsLetter(r):
		case isRightToLeft(r):
			right++
		default:
			left++
		}
	}
	return right, left
}

// glyphs returns the characters [from, to) in visual order, from left to right.
func (p *pdfPage) glyphs(from, to int, rot rotation) []pdfGlyph {
	var out, marks []pdfGlyph
	for i := from; i < to; i++ {
		r := p.chars[i]
		if r == 0 || unicode.Is(unicode.Cf, r) && r != softHyphen && r != '\u200C' ||
			unicode.IsSpace(r) && p.isGenerated(i) {
			continue
		}
		// Text shapers may map a whole word to one glyph, and leave its other glyphs unmapped.
		if !unicode.IsSpace(r) && (r >= utf8.RuneSelf || unicode.IsControl(r)) && !isRightToLeft(r) && p.isUnmapped(i) {
			p.droppedGlyphs = true
			continue
		}
		box := p.box(i, rot)
		g := pdfGlyph{[]rune{r}, box.left, box.right}
		switch n := len(out); {
		case unicode.IsSpace(r):
			if g.right-g.left > 0.1 { // pdfium reports some spaces with no width and a wrong position
				out = append(out, g)
			}
		case unicode.Is(unicode.Mn, r):
			marks = append(marks, g)
		case n > 0 && out[n-1].left == g.left && out[n-1].right == g.right && !unicode.IsSpace(out[n-1].text[0]):
			out[n-1].text = append(out[n-1].text, r)
		default:
			out = append(out, g)
		}
	}
	if len(out) == 0 {
		return marks
	}
	for i := range out {
		orderLigature(out[i].text)
	}
	slices.SortStableFunc(out, func(a, b pdfGlyph) int { return cmp.Compare(a.middle(), b.middle()) })
	for _, m := range marks {
		i, _ := slices.BinarySearchFunc(out, m.middle(), func(g pdfGlyph, x float32) int {
			return cmp.Compare(g.right, x)
		})
		i = min(i, len(out)-1)
		if unicode.IsSpace(out[i].text[0]) && i+1 < len(out) {
			i++
		}
		out[i].text = append(out[i].text, m.text...)
	}
	return out
}

func (p *pdfPage) isGenerated(i int) bool {
	g, err := p.inst.FPDFText_IsGenerated(&requests.FPDFText_IsGenerated{TextPage: p.text, Index: i})
	return err == nil && g.IsGenerated
}

// orderLigature restores the letter order of a ligature, which pdfium reverses along with its word. pdfium does
// not do that for Unicode's own ligatures, of which "Allah" and those that begin with lam are in use.
func orderLigature(letters []rune) {
	if len(letters) < 2 || bidiClass(letters[0]) != bidi.R {
		return
	}
	opensWithLam := len(letters) == 2 && letters[0] == 'ل'
	if !opensWithLam && string(letters) != "الله" {
		slices.Reverse(letters)
	}
}

// cellsOfGlyphs splits glyphs in visual order into cells at wide gaps, and puts cells and words into reading
// order.
func cellsOfGlyphs(glyphs []pdfGlyph, size float32, rtl bool) []pdfCell {
	var cells []pdfCell
	var cell []pdfGlyph
	space := false
	for _, g := range glyphs {
		if unicode.IsSpace(g.text[0]) {
			space = true
			continue
		}
		if n := len(cell); n > 0 {
			switch gap := g.left - cell[n-1].right; {
			case gap > size*cellGap:
				cells, cell = append(cells, mergeCells(readingOrder(cell, rtl))), nil
			case space || gap > size*0.12:
				cell = append(cell, pdfGlyph{text: []rune{' '}})
			}
		}
		cell, space = append(cell, g), false
	}
	if cells = append(cells, mergeCells(readingOrder(cell, rtl))); rtl {
		slices.Reverse(cells)
	}
	return joinMarker(cells)
}

// readingOrder converts glyphs in visual order into words in reading order.
func readingOrder(line []pdfGlyph, rtl bool) []pdfCell {
	if rtl {
		reverseRTL(line)
	} else {
		eachRun(line, bidi.R, reverseRTL)
	}
	var words []pdfCell
	for len(line) > 0 {
		n := slices.IndexFunc(line, func(g pdfGlyph) bool { return unicode.IsSpace(g.text[0]) })
		if n < 0 {
			n = len(line)
		}
		if n > 0 {
			words = append(words, wordOfGlyphs(line[:n]))
		}
		line = line[min(n+1, len(line)):]
	}
	return words
}

// reverseRTL reverses a right-to-left line, except for the numbers and left-to-right runs in it.
func reverseRTL(line []pdfGlyph) {
	for i := 0; i < len(line); i++ {
		end := i
		switch line[i].class() {
		case bidi.L:
			end = runEnd(line, i, bidi.L)
		case bidi.EN, bidi.AN, bidi.ET:
			end = numeralEnd(line, i)
		default:
		}
		slices.Reverse(line[i : end+1])
		i = end
	}
	slices.Reverse(line)
}

func eachRun(line []pdfGlyph, class bidi.Class, do func([]pdfGlyph)) {
	for i := 0; i < len(line); i++ {
		if line[i].class() == class {
			end := runEnd(line, i, class)
			do(line[i : end+1])
			i = end
		}
	}
}

// runEnd returns the index of the last glyph of the directional run that starts at i. Numbers belong to the
// Latin words before them.
func runEnd(line []pdfGlyph, i int, class bidi.Class) int {
	end := i
	for ; i < len(line); i++ {
		switch c := line[i].class(); {
		case c == class, c == bidi.EN && class == bidi.L:
			end = i
		case c == bidi.L, c == bidi.R:
			return end
		}
	}
	return end
}

// numeralEnd returns the index of the last glyph of a number such as 12.5%, 08:30 or 3D.
func numeralEnd(line []pdfGlyph, i int) int {
	digit := func(i int) bool { return i < len(line) && unicode.IsDigit(line[i].text[0]) }
	for ; i+1 < len(line); i++ {
		switch c := line[i+1].class(); {
		case c == bidi.L:
			return runEnd(line, i+1, bidi.L)
		case digit(i + 1), c == bidi.ET:
		case (c == bidi.CS || c == bidi.ES) && digit(i) && digit(i+2):
		default:
			return i
		}
	}
	return i
}

// wordOfGlyphs builds a word, and normalizes presentation forms to letters. It makes leading brackets open and
// trailing ones close, because both the file and pdfium may or may not have mirrored them.
func wordOfGlyphs(glyphs []pdfGlyph) pdfCell {
	w := pdfCell{left: glyphs[0].left, right: glyphs[0].right}
	var text []rune
	for _, g := range glyphs {
		w.left, w.right = min(w.left, g.left), max(w.right, g.right)
		for _, r := range g.text {
			if r >= 0xFB1D && r <= 0xFEFC {
				text = append(text, []rune(norm.NFKC.String(string(r)))...)
			} else {
				text = append(text, r)
			}
		}
	}
	inWord := func(r rune) bool { return unicode.IsLetter(r) || unicode.IsDigit(r) }
	first, last := slices.IndexFunc(text, inWord), len(text)-1
	for last >= 0 && !inWord(text[last]) {
		last--
	}
	const brackets = "()[]{}"
	for i, r := range text {
		switch k := strings.IndexRune(brackets, r); {
		case k < 0 || first < 0:
		case i < first:
			text[i] = rune(brackets[k&^1])
		case i > last:
			text[i] = rune(brackets[k|1])
		}
	}
	w.text = string(text)
	return w
}
