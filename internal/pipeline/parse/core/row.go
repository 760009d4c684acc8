package core

import "strings"

// Row is a row of a table, for [Input.Rows].
type Row struct {
	Sheet     string // in a workbook
	Separator string // in delimited text
	Number    int    // from 1; empty rows may be left out
	// Cells may be [Spanned]. A number that a workbook stores also has its exact value, see [CutValue].
	Cells []string
	// HasSumFormula means that a cell is the SUM or SUBTOTAL of other rows of its column.
	HasSumFormula bool
}

// valueMark is a noncharacter, so that no text has it.
const valueMark = "\ufdd0"

// WithValue adds the exact value to a number as it is displayed.
func WithValue(shown, value string) string { return shown + valueMark + value }

// CutValue undoes [WithValue]. The value is empty for any other cell.
func CutValue(cell string) (shown, value string) {
	shown, value, _ = strings.Cut(cell, valueMark)
	return shown, value
}
