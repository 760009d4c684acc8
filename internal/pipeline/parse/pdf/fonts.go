package pdf

import (
	"strings"
	"unicode"

	"github.com/klippa-app/go-pdfium/requests"

	"granary.dev/granary/internal/lazyregexp"
)

// pdfFont is a typeface in one style.
type pdfFont struct {
	name string // "" for most Type 3 fonts
	bold bool
}

// boldName matches the names of bold fonts. "-Medi" is the bold face of the Nimbus fonts, unlike "-Medium". The
// abbreviations are those of TeX, of Linux Libertine and of typesetters.
var boldName = lazyregexp.New(
	`(?i:bold|black|heavy|demi|-medi($|[^u])|cm(ss)?bx|sf[bs]x)|^Lin\w+[TO][BZ]I?$|[-.]B(I?$|d)`,
)

// fontOf returns the font of character i.
func (p *pdfPage) fontOf(i int) pdfFont {
	const forceBold = 1 << 18 // ForceBold in the font descriptor's flags

	info, err := p.inst.FPDFText_GetFontInfo(&requests.FPDFText_GetFontInfo{TextPage: p.text, Index: i})
	if err != nil {
		return pdfFont{}
	}

	font, known := p.fonts[info.FontName]
	if !known {
		font.name = withoutSubsetTag(info.FontName)
		font.bold = boldName.MatchString(font.name)
		p.fonts[info.FontName] = font
	}
	font.bold = font.bold || info.Flags&forceBold != 0
	return font
}

// withoutSubsetTag removes the prefix of a name such as "ABCDEF+Minion".
func withoutSubsetTag(name string) string {
	const tagLength = 6
	if strings.IndexByte(name, '+') == tagLength {
		return name[tagLength+1:]
	}
	return name
}

// readFonts sets the font of a line with the given words, of which character typical is in the longest.
func (p *pdfPage) readFonts(l *pdfLine, words [][2]int, typical int) {
	main, first, last := p.fontOf(typical), p.fontOf(words[0][0]), p.fontOf(words[len(words)-1][0])
	l.bold = main.bold && first.bold && last.bold

	// A section's number often has another font than its title.
	isNumbered := len(words) > 1 && labelOf(p.textOf(words[0][0], words[0][1])+" ") != noLabel
	if isNumbered {
		first = p.fontOf(words[1][0])
	}
	if first == main && last == main && (!isNumbered || p.fontOf(words[len(words)/2][0]) == main) {
		l.font = main.name
		return
	}

	if isNumbered {
		n := 2
		for n < len(words) && p.fontOf(words[n][0]) == first {
			n++
		}
		l.font, l.leadWords = first.name, int32(n)
	}
}

// sizeByAscent estimates the font size of the characters [from, to) by their tallest letter, or returns 0. Type 3
// fonts have their own units, and no metrics but the outlines of their glyphs.
func (p *pdfPage) sizeByAscent(from, to int, base float32, rot rotation) float32 {
	const ascender, enough = 0.7, 7 // in ems, and letters

	var heights []float32
	for i := from; i < to && len(heights) < enough; i++ {
		if r := p.chars[i]; unicode.IsUpper(r) || isDigit(r) || strings.ContainsRune("bdfhkl", r) {
			heights = append(heights, p.box(i, rot).top-base)
		}
	}
	return median(heights) / ascender
}
