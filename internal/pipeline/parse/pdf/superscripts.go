package pdf

import (
	"slices"
	"strings"
	"unicode"

	"github.com/klippa-app/go-pdfium/requests"
)

func isDigit(r rune) bool { return r >= '0' && r <= '9' }

// restoreMinus inspects the shape of unmapped glyphs before numbers. A flat one is a minus sign. Any other that
// touches the number becomes U+FFFD, so that it is not dropped silently.
func (p *pdfPage) restoreMinus() {
	for i, r := range p.chars {
		if r >= ' ' && r < 0x7F || r == 0 || unicode.IsSpace(r) ||
			!unicode.IsControl(r) && r != unicode.ReplacementChar && !unicode.Is(unicode.Co, r) {
			continue
		}
		if !slices.ContainsFunc(p.chars[i+1:min(i+3, len(p.chars))], isDigit) {
			continue
		}
		b, err := p.inst.FPDFText_GetCharBox(&requests.FPDFText_GetCharBox{TextPage: p.text, Index: i})
		if err != nil {
			continue
		}
		l, rot := p.charMetrics(i)
		shape := rot.box(pdfBox{float32(b.Left), float32(b.Bottom), float32(b.Right), float32(b.Top)})
		switch height := shape.top - shape.bottom; {
		case height > 0 && shape.right-shape.left > 3*height && shape.bottom > l.base:
			p.chars[i] = '−'
		case unicode.IsControl(r) && isDigit(p.chars[i+1]):
			p.chars[i] = unicode.ReplacementChar
		}
	}
}

// markSuperscripts finds exponents and footnote numbers, which would otherwise become digits of the
// number before them. They are written as "2^47": search folds "2⁴⁷" to "247".
func (p *pdfPage) markSuperscripts() {
	if len(p.chars) == 0 || p.rtl {
		return
	}
	_, rot := p.charMetrics(len(p.chars) / 2)
	p.prefixes = map[int]string{}
	for i := 0; i < len(p.chars); i++ {
		if !isDigit(p.chars[i]) {
			continue
		}
		first := i
		for i+1 < len(p.chars) && (isDigit(p.chars[i+1]) || p.chars[i+1] == ',' || p.chars[i+1] == '.') {
			i++
		}
		last := i
		for !isDigit(p.chars[last]) {
			last--
		}
		p.markNumber(first, last, rot)
	}
}

// markNumber marks the superscripts in a number, by comparing it with the adjacent characters and its digits
// with each other.
func (p *pdfPage) markNumber(first, last int, rot rotation) {
	start := first
	if first > 0 && strings.ContainsRune("-−–+", p.chars[first-1]) && !p.isSuperscriptOf(first, first-1, rot) {
		start--
	}
	before := start - 1
	for before >= 0 && start-before < 4 && unicode.IsSpace(p.chars[before]) {
		before--
	}
	if before >= 0 && !unicode.IsSpace(p.chars[before]) && p.chars[before] != 0 &&
		p.isSuperscriptOf(start, before, rot) {
		clear(p.chars[before+1 : start]) // pdfium may see a space or a new line there
		p.prefixes[start] = "^"
		if p.isUnitPower(before, first, last) && start == first {
			p.chars[first], p.prefixes[start] = []rune("²³")[p.chars[first]-'2'], ""
		}
	}
	if last+1 < len(p.chars) && unicode.IsLetter(p.chars[last+1]) && p.isSuperscriptOf(last, last+1, rot) {
		p.prefixes[last+1] = " " // the number of a footnote, before its text
	}
	if p.box(first, rot).bottom == p.box(last, rot).bottom {
		return
	}
	for i := first + 1; i <= last; i++ {
		switch {
		case p.isSuperscriptOf(i, i-1, rot):
			p.prefixes[i] = "^"
		case isDigit(p.chars[i]) && p.isSuperscriptOf(i-1, i, rot):
			p.prefixes[i] = " "
		}
	}
}

// isUnitPower reports whether the number is the 2 or 3 of a unit such as m² or cm³.
func (p *pdfPage) isUnitPower(before, first, last int) bool {
	return first == last && (p.chars[first] == '2' || p.chars[first] == '3') && p.chars[before] == 'm' &&
		(before < 2 || !unicode.IsLetter(p.chars[before-1]) || !unicode.IsLetter(p.chars[before-2]) && strings.ContainsRune("kcdm", p.chars[before-1]))
}

// isSuperscriptOf reports whether character i is a superscript next to the character at index of.
func (p *pdfPage) isSuperscriptOf(i, of int, rot rotation) bool {
	a, b := p.box(i, rot), p.box(of, rot)
	height := b.top - b.bottom
	if rise := a.bottom - b.bottom; rise < 0.12*height || rise > 0.8*height ||
		max(a.left-b.right, b.left-a.right) > 0.25*height {
		return false
	}
	raised, _ := p.charMetrics(i)
	normal, _ := p.charMetrics(of)
	if normal.slanted && raised.size >= maxScriptSize*normal.size {
		return false // each character of such a line is higher than the last
	}
	return raised.base-normal.base > 0.15*normal.size && raised.size < 1.01*normal.size
}

// textOf returns the characters [from, to), with their superscript and strikethrough marks.
func (p *pdfPage) textOf(from, to int) string {
	var b strings.Builder
	b.Grow(to - from)
	for i := from; i < to; i++ {
		if len(p.prefixes) > 0 && i > from {
			b.WriteString(p.prefixes[i])
		}
		before, after := p.strikeMarks(i)
		b.WriteString(before)
		if p.chars[i] != 0 {
			b.WriteRune(p.chars[i])
		}
		b.WriteString(p.restored[i])
		b.WriteString(after)
	}
	return b.String()
}
