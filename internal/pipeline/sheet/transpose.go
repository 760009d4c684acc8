package sheet

import (
	"slices"

	"granary.dev/granary/internal/pipeline/parse/core"
)

// maxTransposedRows bounds the columns of a transposed table.
const maxTransposedRows = 200

// Transposed returns the table whose header is the first column of this one, or nil if it would be too wide.
func (t *Table) Transposed() *Table {
	if n := len(t.Rows) + len(t.Totals); n == 0 || n > maxTransposedRows || t.Width < 2 {
		return nil
	}

	rows := Merge(t.Rows, t.Totals)
	if t.Header != nil {
		rows = slices.Insert(rows, 0, core.Row{Cells: t.Header})
	}

	b := block{firstRow: t.FirstRow, titles: t.Remarks}
	for column := range t.Width {
		turned := core.Row{Number: column + 1, Separator: t.Conventions.Separator}
		for _, r := range rows {
			c := r.Cell(column)
			turned.Cells = append(turned.Cells, c.Text)
			turned.Stored = append(turned.Stored, &core.Stored{Value: c.Value, IsPercent: c.IsPercent})
		}

		switch {
		case core.Filled(turned.Cells) == 0:
		case b.header == nil:
			b.header = shownTexts(turned)
		default:
			b.rows = append(b.rows, turned)
		}
	}
	return b.read(declared{})
}

// HasHeaderInFirstColumn reports whether the types of the cells run along the rows: each row has a name of its own
// and one type, and the rows differ in their types.
func (t *Table) HasHeaderInFirstColumn() bool {
	if len(t.Rows) > maxTransposedRows || t.Width < 3 || len(t.Totals) > 0 {
		return false
	}

	names, rowsByType := make(map[string]bool), make(map[Type]int)
	for _, r := range t.Rows {
		name := TextAt(r.Cells, 0)
		if name == "" || names[name] || IsFigure(name) {
			return false
		}
		names[name] = true

		values := Sample(len(r.Cells)-1, func(i int) Cell { return CellOf(r.Cell(i + 1)) })
		numbers := count(values, Cell.isNumber)
		switch {
		case numbers > 0 && numbers < len(values):
			return false
		case numbers > 1:
			rowsByType[Number]++
		case len(slices.Compact(values)) > 1: // unlike a row of "absent"
			rowsByType[Text]++
		}
	}

	// One row of text among many of numbers is rather a part of the header, such as the units.
	const maxNumbersPerText = 4
	return rowsByType[Number] > 0 && rowsByType[Number] <= maxNumbersPerText*rowsByType[Text]
}
