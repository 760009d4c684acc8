package sheet

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"granary.dev/granary/internal/domain/settings"
	"granary.dev/granary/internal/pipeline/parse/core"
)

// declared is the layout of one sheet.
type declared struct {
	settings.TableLayout
	footer int // the number of the first footer row
}

func newDeclared(rows []core.Row, layout settings.TableLayout) declared {
	d := declared{TableLayout: layout, footer: math.MaxInt}
	if n := min(layout.FooterRowCount, len(rows)); n > 0 {
		d.footer = rows[len(rows)-n].Number
	}
	return d
}

// override replaces the totals that were found with the declared ones. It returns the texts that no row has.
func (d declared) override(f *finder, header []string) (unused []string) {
	clear(f.verdicts)
	f.totals, f.categorySums = nil, nil

	mark := func(matches func(core.Row) bool) (found bool) {
		for row, r := range f.rows {
			if matches(r) {
				f.addTotal(row, 0)
				f.verdicts[row], found = isTotal, true
			}
		}
		return found
	}

	mark(func(r core.Row) bool { return r.Number >= d.footer })
	for _, text := range d.Totals {
		p := NewTotalPattern(text, header)
		if !mark(func(r core.Row) bool { return p.Matches(r.Cells) }) {
			unused = append(unused, text)
		}
	}
	return unused
}

// DeclaredHeader returns the header that a layout declares among the first rows of a sheet. It has no names if the
// declared rows are empty.
func DeclaredHeader(rows []core.Row, layout settings.TableLayout) (h Header) {
	if layout.NoHeader {
		return h
	}

	end := layout.HeaderRow + max(1, layout.HeaderRowCount)
	h.From, _ = slices.BinarySearchFunc(rows, core.Row{Number: layout.HeaderRow}, byNumber)
	h.To, _ = slices.BinarySearchFunc(rows, core.Row{Number: end}, byNumber)
	h.Names = joinHeader(leadingTexts(rows[h.From:h.To]))
	return h
}

// TotalPattern is one of the texts that declare total rows.
type TotalPattern struct {
	column           int // -1: any
	text             string
	anyStart, anyEnd bool
}

// NewTotalPattern parses TEXT or COLUMN=TEXT.
func NewTotalPattern(text string, header []string) TotalPattern {
	p := TotalPattern{column: -1}
	if name, value, hasColumn := strings.Cut(text, "="); hasColumn {
		if p.column = positionOf(strings.TrimSpace(name), header); p.column >= 0 {
			text = value
		}
	}

	p.text, p.anyStart = strings.CutPrefix(strings.ToLower(core.Collapse(text)), "*")
	p.text, p.anyEnd = strings.CutSuffix(p.text, "*")
	return p
}

// positionOf returns the position of a column, or a negative number.
func positionOf(name string, header []string) int {
	at := slices.IndexFunc(header, func(other string) bool { return strings.EqualFold(other, name) })
	if at >= 0 {
		return at
	}

	if _, err := fmt.Sscanf(name, "column_%d", &at); err != nil {
		return -1
	}
	return at - 1
}

// Matches reports whether a row is a total.
func (p TotalPattern) Matches(cells []string) bool {
	if p.column >= 0 {
		return p.matchesText(TextAt(cells, p.column))
	}
	return slices.ContainsFunc(shownTexts(core.Row{Cells: cells}), p.matchesText)
}

func (p TotalPattern) matchesText(text string) bool {
	text = strings.ToLower(core.Collapse(text))
	switch {
	case p.anyStart && p.anyEnd:
		return text != "" && strings.Contains(text, p.text)
	case p.anyStart:
		return text != "" && strings.HasSuffix(text, p.text)
	case p.anyEnd:
		return strings.HasPrefix(text, p.text)
	}
	return text == p.text
}

// FormatOf returns the format of a column with a declared type such as date:dmy. Without one, it infers the format.
func (c *Conventions) FormatOf(declaredType string, sample []Cell) Format {
	own := *c
	typ, notation, _ := strings.Cut(declaredType, ":")
	switch notation {
	case "":
	case "point":
		own.DecimalSeparator = "."
	case "comma":
		own.DecimalSeparator = ","
	default:
		own.DateOrder = notation
	}

	switch Type(typ) {
	case Text:
		return Format{Type: Text}
	case Number, settings.FractionType:
		f, _ := own.numberFormat(sample)
		f.readsCodes = true
		if f.readsFractions = typ == settings.FractionType; f.readsFractions {
			f.Unit = ""
		}
		return f
	case Date:
		return own.dateFormat(sample, true)
	}
	return c.Infer(sample)
}
