package sheet

import (
	"strconv"
	"strings"

	"granary.dev/granary/internal/pipeline/celltext"
	"granary.dev/granary/internal/pipeline/parse/core"
)

// Cell is a value as it was written. The zero value is empty.
type Cell struct {
	Text string
	// Type is what the source knows about the cell, if anything. The text of a [Number] has a decimal point, no
	// separators, and perhaps a unit after it.
	Type Type
}

// CellOf converts a cell of a sheet. A workbook's number gets its exact value, in the unit that is displayed.
func CellOf(c core.Cell) Cell {
	shown := strings.TrimSpace(c.Text)
	if c.Value == "" {
		return Cell{Text: shown}
	}

	x, err := strconv.ParseFloat(c.Value, 64)
	switch {
	case err != nil, celltext.HasLeadingZero(shown), strings.HasPrefix(shown, "~~"): // or it is struck out
		return Cell{Text: shown}
	case c.IsPercent:
		return Cell{Text: celltext.FormatNumber(x*100) + "%", Type: Number}
	}

	n, _ := celltext.LoneNumber(shown)
	return Cell{Text: c.Value + n.Unit, Type: Number}
}

func (c Cell) number(notation celltext.NumberNotation) (celltext.Number, bool) {
	if c.Type != Number {
		return notation.Read(c.Text)
	}
	end := strings.LastIndexAny(c.Text, "0123456789") + 1
	return celltext.Number{Plain: c.Text[:end], Unit: c.Text[end:]}, end > 0
}

func (c Cell) isNumber() bool {
	_, ok := celltext.LoneNumber(c.Text)
	return ok || c.Type == Number
}

func isNumberText(text string) bool { return CellOf(core.Cell{Text: text}).isNumber() }

// IsFigure reports whether the text of a cell is a number or a date.
func IsFigure(text string) bool { return isFigureCell(core.Cell{Text: text}) }

func isFigureCell(cell core.Cell) bool {
	c := CellOf(cell)
	return c.isNumber() || celltext.IsDate(c.Text)
}

// TextAt returns a cell of a row as it is displayed, or "" beyond the row's end.
func TextAt(row []string, column int) string {
	if column >= len(row) {
		return ""
	}
	return strings.TrimSpace(row[column])
}

// SampleCells is how many cells decide the format of a column.
const SampleCells = 1000

// Sample returns cells from all parts of a column of n cells, without missing values.
func Sample(n int, cell func(i int) Cell) (sample []Cell) {
	step := (n-1)/SampleCells + 1
	for i := 0; i < n; i++ {
		if c := cell(i); !celltext.IsMissing(c.Text) {
			sample = append(sample, c)
			i += step - 1
		}
	}
	return sample
}

func count[T any](items []T, matches func(T) bool) (n int) {
	for _, item := range items {
		if matches(item) {
			n++
		}
	}
	return n
}
