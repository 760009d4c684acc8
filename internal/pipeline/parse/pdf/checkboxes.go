package pdf

import (
	"slices"
	"strings"
	"unicode"

	"granary.dev/granary/internal/pipeline/parse/pdf/tables"
)

// A printed form has no fields. Its checkboxes are glyphs of a symbol font, or drawings.

const (
	// The side of a drawn checkbox, in points.
	minCheckboxSide, maxCheckboxSide = 5, 20
	// maxOptionGap is the distance in ems between a checkbox and its text.
	maxOptionGap = 2.5
	// maxSmallShapes bounds the work for a page. One with more is a chart.
	maxSmallShapes = 600
)

// checkboxGlyphs has the character codes of boxes and ticks in symbol fonts. The first name that matches applies.
var checkboxGlyphs = []struct {
	font  string
	signs map[rune]rune
}{
	{"wingdings3", nil},
	{"wingdings2", map[rune]rune{0x2A: '☐', 0xA3: '☐', 'O': '✗', 'P': '✓', 'Q': '☒', 'R': '☒', 'S': '☒', 'T': '☒'}},
	{"wingdings", map[rune]rune{'o': '☐', 'q': '☐', 0xA8: '☐', 'x': '☒', 0xFB: '✗', 0xFC: '✓', 0xFD: '☒', 0xFE: '☒'}},
	{"dingbats", map[rune]rune{'3': '✓', '4': '✔', '5': '✗', '6': '✘', '7': '✗', '8': '✘', 'o': '☐', 'q': '☐'}},
}

// restoreCheckboxGlyphs gives the boxes and ticks of symbol fonts their Unicode values. pdfium returns their codes,
// which read as letters or are in the private use area.
func (p *pdfPage) restoreCheckboxGlyphs() {
	const symbolArea = 0xF000

	isBreak := func(i int) bool { return i < 0 || i == len(p.chars) || unicode.IsSpace(p.chars[i]) }
	for i, code := range p.chars {
		if code&^unicode.MaxLatin1 == symbolArea {
			code -= symbolArea
		} else if code > unicode.MaxLatin1 || !isBreak(i-1) || !isBreak(i+1) && code <= unicode.MaxASCII {
			continue
		}

		if sign := p.checkboxGlyph(i, code); sign != 0 {
			p.chars[i] = sign
			if p.restored == nil {
				p.restored = map[int]string{}
			}
			p.restored[i] = ""
		}
	}
}

// checkboxGlyph returns the box or tick that character i shows, or 0.
func (p *pdfPage) checkboxGlyph(i int, code rune) rune {
	// Looking up the font is slow, and most codes are no sign in any.
	mayBeSign := false
	for _, g := range checkboxGlyphs {
		mayBeSign = mayBeSign || g.signs[code] != 0
	}
	if !mayBeSign {
		return 0
	}

	font := strings.ToLower(p.fontOf(i).name)
	font = strings.ReplaceAll(strings.ReplaceAll(font, " ", ""), "-", "")
	for _, g := range checkboxGlyphs {
		if strings.Contains(font, g.font) {
			return g.signs[code]
		}
	}
	return 0
}

// checkMark is what a checkbox holds.
type checkMark uint8

const (
	markNone   checkMark = iota
	markDot              // any smaller shape
	markStroke           // a drawn tick or cross
	markTyped            // a character such as "X", which is in the text already
)

// checkbox is a small square or circle on a line of text.
type checkbox struct {
	pageShape
	mark    checkMark
	line    int     // the index of that line
	word    pdfCell // the nearest in it
	hasText bool    // the word adjoins the box, unlike in the column of a table

	// For markTyped: the character, and the index of its line.
	tick     pdfCell
	tickLine int
}

// withDrawnCheckboxes writes the drawn checkboxes of a page into its lines.
func (p *pdfPage) withDrawnCheckboxes(lines []pdfLine) []pdfLine {
	boxes := p.findCheckboxes(lines)
	for _, b := range boxes {
		if !slices.ContainsFunc(boxes, b.isConfirmedBy) {
			continue
		}

		sign := pdfCell{text: checkedBox, left: b.box.left, right: b.box.right}
		if b.mark == markNone {
			sign.text = uncheckedBox
		}
		if b.mark == markTyped {
			if !b.hasText || !removeCell(&lines[b.tickLine], b.tick) {
				continue
			}
			sign.text = b.tick.text
		}

		if b.hasText {
			lines[b.line].insertWord(sign, b.word)
		} else {
			lines[b.line].insert(sign)
		}
	}
	return slices.DeleteFunc(lines, pdfLine.isEmpty)
}

// removeCell removes a word from a line if it is a cell of its own, and reports whether it did.
func removeCell(l *pdfLine, word pdfCell) bool {
	cells := l.allCells()
	at := slices.IndexFunc(cells, func(c pdfCell) bool { return c.text == word.text && c.left == word.left })
	if at >= 0 {
		l.setCells(slices.Delete(cells, at, at+1))
	}
	return at >= 0
}

// isConfirmedBy reports whether o, which may be b itself, shows that b is a checkbox. Bullets, icons and the keys of
// a chart look alike, so it takes a tick in such a square, or a marked and an empty one in line.
func (b checkbox) isConfirmedBy(o checkbox) bool {
	const tolerance = 1.5 // points

	if b.kind != o.kind || distance(b.box.width(), o.box.width()) > tolerance {
		return false
	}
	isTicked := o.kind == shapeBox && o.mark >= markStroke
	inLine := min(distance(b.box.left, o.box.left), distance(b.box.top, o.box.top)) < tolerance
	isOpposite := (b.mark == markNone) != (o.mark == markNone)
	if b.hasText && o.hasText {
		return isTicked || inLine && isOpposite
	}
	inTable := !b.hasText && !o.hasText && inLine && b.box != o.box
	return inTable && b.kind == shapeBox && max(b.mark, o.mark) == markStroke
}

// findCheckboxes returns the shapes that may be checkboxes. A box is drawn before its mark.
func (p *pdfPage) findCheckboxes(lines []pdfLine) (boxes []checkbox) {
	var small []pageShape
	for _, s := range p.shapes {
		if s.kind != shapeRule && max(s.box.width(), s.box.height()) <= maxCheckboxSide {
			small = append(small, s)
		}
	}
	if len(small) > maxSmallShapes {
		return nil
	}

	for i, s := range small {
		side := s.box.width()
		isSquare := s.kind != shapePicture && side >= minCheckboxSide && distance(side, s.box.height()) < side/5
		if !isSquare || slices.ContainsFunc(small[:i], func(o pageShape) bool { return o.box.hasCenterOf(s.box) }) {
			continue
		}

		b := checkbox{pageShape: s}
		for _, o := range small[i+1:] {
			b.mark = max(b.mark, s.markOf(o))
		}
		b.box = p.rot.box(s.box)

		// The key of a line chart has its line through it.
		crosses := func(rule pdfBox) bool { return rule.gapTo(s.box.grown(-side/3)) <= 0 }
		if b.findText(lines) && !slices.ContainsFunc(p.strokes, crosses) {
			boxes = append(boxes, b)
		}
	}
	return boxes
}

// markOf tells the mark in a box from its border, its background and the shapes around it.
func (s pageShape) markOf(o pageShape) checkMark {
	switch {
	case !s.box.hasCenterOf(o.box):
		return markNone
	case o.isSlanted && !s.isSlanted:
		return markStroke
	case o.box.area() < s.box.area()/2, s.kind == shapeBox && o.kind != shapeBox:
		return markDot
	}
	return markNone
}

// findText finds the line of the nearest word, preferably on the right. It reports false if there is none, or if
// the box holds other text than a tick, such as the value of a form field.
func (b *checkbox) findText(lines []pdfLine) (found bool) {
	var nearest float32
	for i, l := range lines {
		if !l.hasPosition() || l.rtl || distance(l.box().middle(), b.box.middle()) > max(l.size, b.box.height())/2 {
			continue
		}

		for _, w := range l.allWords() {
			gap := max(w.left-b.box.right, b.box.left-w.right)
			if isInside := gap < -b.box.width()/4; isInside {
				if !tables.IsTick(w.text) {
					return false
				}
				b.mark, b.tick, b.tickLine = markTyped, w, i
				continue
			}

			adjoins := gap < maxOptionGap*l.size
			if w.left < b.box.left || !adjoins {
				gap += maxOptionGap * l.size
			}
			gap -= (l.base - b.box.bottom) / l.size // the first line of a wrapped text wins

			namesRow := l.left < b.box.left && !startsLower(l.text)
			if (adjoins || namesRow) && (!found || gap < nearest) && len(onlyLetters(l.text)) > 1 {
				b.line, b.word, b.hasText = i, w, adjoins
				nearest, found = gap, true
			}
		}
	}
	return found
}
