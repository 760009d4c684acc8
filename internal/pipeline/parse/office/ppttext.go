package office

import (
	"cmp"
	"iter"
	"math/bits"
	"strconv"
	"strings"
	"unicode/utf16"

	"granary.dev/granary/internal/pipeline/parse/core"
)

// pptText is the text of a shape, with the records that format it.
type pptText struct {
	role                  int
	text, styles, numbers core.Octets
	wide, placed          bool
	fields                map[int]bool // positions of the "*" that stand for fields; true for the slide number
}

func (t *pptText) take(r artRecord) {
	const slideNumber, date, anyDate, header, footer, ownDate = 4056, 4087, 4088, 4089, 4090, 4117
	switch r.kind {
	case rtTextCharsAtom, rtTextBytesAtom:
		t.text, t.wide = r.body, r.kind == rtTextCharsAtom
	case rtStyleTextPropAtom:
		t.styles = r.body
	case slideNumber, date, anyDate, header, footer, ownDate:
		if t.fields == nil {
			t.fields = map[int]bool{}
		}
		t.fields[r.body.I32(0)] = r.kind == slideNumber
	}
}

type pptPara struct {
	text         string
	bullet, bold bool
}

// pptRuns is a cursor over the paragraph runs or the character runs of a StyleTextPropAtom.
type pptRuns struct {
	rest core.Octets
	end  int // end of the current run

	level, bullet    int // bullet is 1 for on, -1 for off, and 0 to inherit from the master
	font, symbolFont int
	bold             bool
	style            core.RunStyle
	numbering        int // index of the numbering that applies
}

func (r *pptRuns) paragraphAt(at int) {
	const tabs, beforeTabs, colour = 1 << 20, 0xFDD0, 0x20
	for r.end <= at && len(r.rest) >= 10 {
		o := r.rest
		mask, size := o.I32(6), 10
		r.end, r.level, r.bullet = r.end+max(o.I32(0), 0), min(o.U16(4), wordListLevels-1), 0
		if mask&1 != 0 {
			r.bullet = o.U8(10)&1*2 - 1
		}
		size += 2*min(mask&0xF, 1) + 2*bits.OnesCount(uint(mask&beforeTabs)) + 4*min(mask&colour, 1)
		if mask&tabs != 0 {
			size += 2 + 4*o.U16(size)
		}
		r.rest = o.From(size + 2*bits.OnesCount(uint(mask&0x210000)) + 2*min(mask&0xE0000, 1))
	}
}

func (r *pptRuns) characterAt(at int) {
	const font, otherFonts, symbolFont, fontSize, colour, shift = 1 << 16, 3 << 21, 1 << 23, 1 << 17, 1 << 18, 1 << 19
	for r.end <= at && len(r.rest) >= 8 {
		o := r.rest
		mask, size := o.I32(4), 8
		r.end, r.font, r.symbolFont, r.numbering = r.end+max(o.I32(0), 0), -1, -1, 0
		if r.bold = mask&o.U16(size)&1 != 0; mask&0xFFFF != 0 {
			r.numbering, size = o.U16(size)>>10&0xF, size+2
		}
		if mask&font != 0 {
			r.font, size = o.U16(size), size+2
		}
		size += 2 * bits.OnesCount(uint(mask&otherFonts))
		if mask&symbolFont != 0 {
			r.symbolFont, size = o.U16(size), size+2
		}
		if size, r.style = size+2*min(mask&fontSize, 1)+4*min(mask&colour, 1), (core.RunStyle{}); mask&shift != 0 {
			r.style, size = core.RunStyle{Raised: o.I16(size) > 0, Lowered: o.I16(size) < 0}, size+2
		}
		r.rest = o.From(size)
	}
}

func (p *pptReader) glyphs(font int) glyphs {
	if font < 0 || font >= len(p.fonts) {
		return glyphsLetters
	}
	return p.fonts[font]
}

// paragraphs yields the paragraphs of a text, with their list numbers.
func (p *pptReader) paragraphs(t pptText) iter.Seq[pptPara] {
	return func(yield func(pptPara) bool) {
		p.budget -= len(t.text) + len(t.styles)
		if p.budget <= 0 {
			return
		}
		units := t.units()
		paras, chars := pptRuns{rest: t.styles}, pptRuns{rest: t.styles, font: -1, symbolFont: -1}
		chars.paragraphAt(len(units)) // the formats of characters follow those of the paragraphs
		chars.end = 0
		var count pptCounter
		for from, to := 0, 0; from < len(units); from = to + 1 {
			paras.paragraphAt(from)
			chars.characterAt(from)
			scheme, start := pptNumberingAt(t.numbers, chars.numbering)
			for to = from; to < len(units) && units[to] != '\r'; {
				to++
			}
			out := pptPara{bold: chars.bold}
			out.text = p.displayedText(t, units[:to], from, &chars)
			out.bullet = paras.bullet > 0 || paras.bullet == 0 && t.role != pptOther && t.role != pptNote
			if !core.HasText(out.text) {
				continue
			}
			if !out.bullet {
				scheme = -1
			}
			if out.text = count.next(paras.level, scheme, start) + strings.TrimSpace(out.text); !yield(out) {
				return
			}
		}
	}
}

func (t pptText) units() []uint16 {
	if t.wide {
		return t.text.Units()
	}
	units := make([]uint16, len(t.text))
	for i, c := range t.text {
		units[i] = uint16(c)
	}
	return units
}

// displayedText returns the displayed text of units[from:], with fields and symbols resolved.
func (p *pptReader) displayedText(t pptText, units []uint16, from int, chars *pptRuns) string {
	var line core.Line
	var out strings.Builder // the current run
	style := chars.style
	for i := from; i < len(units); i++ {
		chars.characterAt(i)
		if chars.style != style {
			line.Add(out.String(), style)
			out.Reset()
			style = chars.style
		}
		c := rune(units[i])
		switch number, field := t.fields[i]; {
		case number:
			out.WriteString(strconv.Itoa(p.b.Page))
		case field, c == '\u00AD': // other fields and soft hyphens are dropped
		case c == '\v':
			out.WriteByte('\n')
		case utf16.IsSurrogate(c) && i+1 < len(units):
			i++
			out.WriteRune(utf16.DecodeRune(c, rune(units[i])))
		case isGlyphCode(c):
			out.WriteRune(cmp.Or(p.glyphs(chars.symbolFont), p.glyphs(chars.font)).show(c))
		default:
			out.WriteRune(p.glyphs(chars.font).show(c))
		}
	}
	line.Add(out.String(), style)
	return line.String()
}

// pptNumberingAt returns the numbering of entry n of a StyleTextProp9Atom, which PowerPoint 2000 added. The
// scheme is -1 if there is none.
func pptNumberingAt(o core.Octets, n int) (scheme, start int) {
	const picture, hasScheme, hasSwitch, arabic = 1 << 23, 1 << 24, 1 << 25, 3
	for ; len(o) > 0; n-- {
		mask, numbered := o.I32(0), false
		if o = o.From(4 + 2*min(mask&picture, 1)); mask&hasSwitch != 0 {
			numbered, o = o.U16(0) != 0, o.From(2)
		}
		if scheme, start = arabic, 1; mask&hasScheme != 0 {
			scheme, start, o = o.U16(0), o.I16(2), o.From(4)
		}
		if n == 0 && numbered {
			return scheme, start
		} else if n == 0 {
			break
		}
		o = o.From(4 + 4*(o.I32(0)>>20&1)) // skip the character properties
		mask = o.I32(0)                    // skip the language and spelling properties
		if o = o.From(4 + 2*bits.OnesCount(uint(mask&0x47)) + 4*(mask>>5&1)); mask&0x200 != 0 {
			o = o.From(4 + 4*o.U16(0))
		}
	}
	return -1, 0
}

// pptCounter numbers the paragraphs of a text. A level restarts when its scheme or start value changes.
type pptCounter [wordListLevels]struct{ scheme, start, seen int }

func (c *pptCounter) next(level, scheme, start int) string {
	clear(c[level+1:])
	l := &c[level]
	if l.scheme != scheme || l.start != start {
		l.scheme, l.start, l.seen = scheme, start, 0
	}
	l.seen++
	if scheme < 0 {
		return ""
	}
	samples, sample := strings.Fields("a. A. 1) 1. (i) i) i. I. (a) a) (A) A) (1) 1 (I) I)"), "1."
	if scheme < len(samples) {
		sample = samples[scheme]
	}
	sign := strings.Trim(sample, "().")
	format := map[string]int{"a": nfcLowerLetter, "A": nfcUpperLetter, "i": nfcLowerRoman, "I": nfcUpperRoman}[sign]
	return strings.Replace(sample, sign, wordNumber(start+l.seen-1, format), 1) + " "
}
