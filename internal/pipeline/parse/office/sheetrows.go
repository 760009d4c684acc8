package office

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

	"granary.dev/granary/internal/pipeline/celltext"
	"granary.dev/granary/internal/pipeline/parse/core"
)

// withValue adds the exact value of a number to its text, if the caller wants rows.
func (w *workbook) withValue(shown, value string) string {
	if w.yield == nil || value == "" {
		return shown
	}
	return core.WithValue(shown, value)
}

// yieldRows passes the rows of the current sheet to [core.Input.Rows], without its empty columns.
func (w *workbook) yieldRows(sheet string) error {
	defer clear(w.sumRows)

	l := w.newLayout()
	for rest := w.cells; len(rest) > 0; {
		end := slices.IndexFunc(rest, func(c sheetCell) bool { return c.row != rest[0].row })
		if end < 0 {
			end = len(rest)
		}
		own := rest[:end]
		rest = rest[end:]

		cells := l.row(own)
		if w.slots+l.slots > maxSlots {
			return tooManySlots()
		}
		l.dropRepeatedNumbers(cells, own)

		row := core.Row{Sheet: sheet, Number: int(own[0].row) + 1, Cells: cells, HasSumFormula: w.sumRows[own[0].row]}
		if err := w.yield(row); err != nil {
			return err
		}
	}

	w.slots += l.slots
	return nil
}

// dropRepeatedNumbers removes the numbers that a row got from merged cells above it, so that a sum has each once.
// A number in the first column, such as a year, labels its rows and stays.
func (l *sheetLayout) dropRepeatedNumbers(cells []string, own []sheetCell) {
	if len(l.open) == 0 {
		return
	}

	isOwn := make([]bool, len(cells))
	for _, c := range own {
		isOwn[l.place(c.column)] = true
	}
	for i := 1; i < len(cells); i++ {
		if !isOwn[i] && IsAmount(cells[i]) {
			cells[i] = ""
		}
	}
}

// IsAmount reports whether a cell is a number, even if the workbook stores it as text.
func IsAmount(cell string) bool {
	shown, value := core.CutValue(cell)
	_, isNumber := celltext.LoneNumber(strings.TrimSpace(shown))
	return isNumber || value != ""
}

var sumFormula = regexp.MustCompile(`(?i)^[=+]*(?:SUM\(|SUBTOTAL\((?:10)?9, ?)([$A-Z0-9]+:[$A-Z0-9]+)\)$`)

// sumsColumn reports whether a formula only adds up several rows of a column. A running balance adds up another
// column than its own.
func sumsColumn(formula string, column int) bool {
	match := sumFormula.FindStringSubmatch(formula)
	if match == nil {
		return false
	}

	r, ok := parseRange(strings.ReplaceAll(match[1], "$", ""))
	return ok && r.top < r.bottom && r.left == r.right && int(r.left) == column
}

// isPercent reports whether a style shows a fraction as a percentage.
func (w *workbook) isPercent(style int) bool {
	if style < 0 || style >= len(w.styles) {
		return false
	}

	id := int(w.styles[style].format)
	code := cmp.Or(w.codes[id], builtinFormat(id))
	if !strings.Contains(code, "%") {
		return false
	}
	f := parseNumberFormat(code)
	return len(f) > 0 && f[0].percents == 1
}
