package pdf

import (
	"math"
	"slices"
	"unicode"

	"github.com/klippa-app/go-pdfium/requests"

	"granary.dev/granary/internal/pipeline/parse/core"
)

// Statements and policies that were converted from a printer's data stream have Type 3 fonts whose nominal size is
// many times that of their glyphs. pdfium measures distances by the nominal size. It then misses spaces, and takes the
// second of two equal characters for overprinting, so that "2886" becomes "286".

// minInflation is the factor by which the nominal size of such a font exceeds its small letters.
const minInflation = 4

// hasInflatedFonts reports whether a sample of the page's characters has such a font.
func (p *pdfPage) hasInflatedFonts() bool {
	const step = 16 // characters

	for i := 0; i < len(p.boxes); i += step {
		if r := p.chars[i]; (isDigit(r) || unicode.IsLetter(r)) && p.inflation(i) > minInflation {
			return true
		}
	}
	return false
}

// inflation returns the factor by which the nominal size of character i exceeds its box, or 0 if that is unknown.
func (p *pdfPage) inflation(i int) float32 {
	box := p.box(i, 0)
	m, err := p.inst.FPDFText_GetMatrix(&requests.FPDFText_GetMatrix{TextPage: p.text, Index: i})
	if err != nil || box.area() == 0 {
		return 0
	}

	scale := float32(math.Hypot(float64(m.Matrix.A), float64(m.Matrix.B)))
	return p.nominalSize(i) * scale / max(box.width(), box.height())
}

// nominalSize returns the font size that the text object of character i has now.
func (p *pdfPage) nominalSize(i int) float32 {
	size, err := p.inst.FPDFText_GetFontSize(&requests.FPDFText_GetFontSize{TextPage: p.text, Index: i})
	if err != nil {
		return 0
	}
	return float32(size.FontSize)
}

// reloadDeflated reads the text again while the inflated fonts have the size of their glyphs. That leaves each glyph
// in its place but shrinks it, so the sizes and the boxes are restored afterwards.
func (p *pdfPage) reloadDeflated(lim core.Limits) error {
	originals := p.deflateFonts()
	if err := p.openText(lim); err != nil {
		return err
	}

	deflated := make([]float32, len(p.boxes))
	for i := range p.boxes {
		deflated[i], p.boxes[i] = p.nominalSize(i), p.box(i, 0)
	}
	for _, original := range slices.Backward(originals) {
		if _, err := p.inst.FPDFTextObj_SetFontSize(&original); err != nil {
			return err
		}
	}
	for i, size := range deflated {
		if size > 0 {
			p.scaleBox(i, p.nominalSize(i)/size)
		}
	}

	p.dropFalseSpaces()
	p.reverseBackwardText()
	return nil
}

// deflateFonts reduces the font size of the inflated text objects, and returns the requests that undo it.
func (p *pdfPage) deflateFonts() (originals []requests.FPDFTextObj_SetFontSize) {
	for i, r := range p.chars[:len(p.boxes)] {
		factor := p.inflation(i)
		if factor <= minInflation || !unicode.IsLetter(r) && !isDigit(r) {
			continue
		}

		original := requests.FPDFTextObj_SetFontSize{PageObject: p.objectOf(i), FontSize: p.nominalSize(i)}
		smaller := original
		smaller.FontSize /= factor
		if _, err := p.inst.FPDFTextObj_SetFontSize(&smaller); err == nil {
			originals = append(originals, original)
		}
	}
	return originals
}

// scaleBox scales the cached box of character i around its origin.
func (p *pdfPage) scaleBox(i int, by float32) {
	origin, err := p.inst.FPDFText_GetCharOrigin(&requests.FPDFText_GetCharOrigin{TextPage: p.text, Index: i})
	if err != nil {
		return
	}

	x, y, b := float32(origin.X), float32(origin.Y), p.boxes[i]
	p.boxes[i] = pdfBox{x + by*(b.left-x), y + by*(b.bottom-y), x + by*(b.right-x), y + by*(b.top-y)}
}

// dropFalseSpaces removes the spaces that pdfium has put between shrunken glyphs, which adjoin at their true size.
func (p *pdfPage) dropFalseSpaces() {
	for i := 1; i+1 < len(p.boxes); i++ {
		if p.chars[i] != ' ' {
			continue
		}

		before, after := p.boxes[i-1], p.boxes[i+1]
		if before.gapTo(after) > minSpace*max(before.height(), after.height()) {
			continue
		}
		space, err := p.inst.FPDFText_IsGenerated(&requests.FPDFText_IsGenerated{TextPage: p.text, Index: i})
		if err == nil && space.IsGenerated {
			p.chars[i] = 0
		}
	}
}

// reverseBackwardText restores the order of right-aligned values. Printers set them from their last character to their
// first, in a direction that is upside down, with glyphs that are upside down once more.
func (p *pdfPage) reverseBackwardText() {
	p.backward = map[int]bool{}
	for from := 0; from < len(p.boxes); {
		to, isUpright := p.upsideDownRun(from)
		if isUpright {
			slices.Reverse(p.chars[from:to])
			slices.Reverse(p.boxes[from:to])
			for i := from; i < to; i++ {
				p.backward[i] = true
			}
		}
		from = max(to, from+1)
	}
}

// upsideDownRun returns the end of the characters that run leftwards on one baseline from the given one, and whether
// they stand on that line. Text that really is upside down hangs from it.
func (p *pdfPage) upsideDownRun(from int) (to int, isUpright bool) {
	const halfTurn = 2

	first, _ := p.charMetrics(from)
	bounds := p.box(from, halfTurn)
	to = from
	for i := from; i < len(p.boxes); i++ {
		if i > from && (p.chars[i] == ' ' || p.chars[i] == 0) {
			continue
		}
		if l, rot := p.charMetrics(i); rot != halfTurn || distance(l.base, first.base) > 1 || l.right < bounds.left {
			break
		}
		to, bounds = i+1, bounds.union(p.box(i, halfTurn))
	}
	return to, to > from && bounds.middle() < first.base
}
