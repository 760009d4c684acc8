package office

import (
	"strings"
	"unicode/utf16"

	"granary.dev/granary/internal/pipeline/parse/core"
)

// cellStyle is the ids of a number format and a font, and whether the cell has a fill.
type cellStyle struct {
	format, font uint16
	shaded       bool
}

// lastDefaultFill is the id of the second of the two fills that every XLSX and XLSB file begins with.
const lastDefaultFill = 1

type cellFont struct {
	core.RunStyle
	bold bool
}

// emphasis returns that of the cells with a style.
func (w *workbook) emphasis(style int) core.Emphasis {
	if style < 0 || style >= len(w.styles) {
		return core.Emphasis{}
	}
	return core.Emphasis{Bold: w.font(int(w.styles[style].font)).bold, Shaded: w.styles[style].shaded}
}

// richText is the text of a cell with its formatted runs marked. The first inherited bytes use the cell's own
// font.
type richText struct {
	text      string
	inherited int
}

func plainText(text string) richText { return richText{text, len(text)} }

// defineFont reads a font record of XLS or XLSB. These differ in the number of bytes before the weight.
func (w *workbook) defineFont(r *sheetRecord, beforeWeight int) error {
	const struck, raised, lowered = 8, 1, 2
	const minBoldWeight = 600

	r.take(2)
	flags := r.u16()
	r.take(beforeWeight)
	weight := r.u16()
	script := r.u16()

	style := core.RunStyle{
		Struck:  flags&struck != 0,
		Raised:  script == raised,
		Lowered: script == lowered,
	}
	return appendBounded(&w.fonts, cellFont{style, weight >= minBoldWeight})
}

func (w *workbook) font(id int) cellFont {
	if id < 0 || id >= len(w.fonts) {
		return cellFont{}
	}
	return w.fonts[id]
}

// withRuns applies the formatting runs of a binary workbook to text. Each run is a UTF-16 offset and a font id.
func (w *workbook) withRuns(text string, runs core.Octets) richText {
	if len(runs) < 4 {
		return plainText(text)
	}
	units := utf16.Encode([]rune(text))
	from := min(runs.U16(0), len(units))
	var line core.Line
	line.Add(string(utf16.Decode(units[:from])), core.RunStyle{})
	inherited := line.Len()
	for ; len(runs) >= 4; runs = runs.From(4) {
		to := len(units)
		if len(runs) >= 8 {
			to = max(from, min(runs.U16(4), to))
		}
		line.Add(string(utf16.Decode(units[from:to])), w.font(runs.U16(2)).RunStyle)
		from = to
	}
	return richText{line.String(), inherited}
}

// styled returns the text of a cell, marked as struck through if the font of its style is.
func (w *workbook) styled(t richText, style int) string {
	if style < 0 || style >= len(w.styles) || !w.font(int(w.styles[style].font)).Struck {
		return t.text
	}
	first, rest := t.text[:t.inherited], t.text[t.inherited:]
	if marked, ok := strings.CutPrefix(strings.TrimLeft(rest, " "), "~~"); ok && core.HasText(first) {
		return "~~" + first + strings.Repeat(
			" ",
			len(rest)-len(marked)-2,
		) + marked // merge with the struck run that follows
	}
	var line core.Line
	line.Add(first, core.RunStyle{Struck: true})
	line.Add(rest, core.RunStyle{})
	return line.String()
}
