package office

import (
	"cmp"
	"slices"
	"strings"

	"granary.dev/granary/internal/lazyregexp"
	"granary.dev/granary/internal/pipeline/celltext"
	"granary.dev/granary/internal/pipeline/parse/core"
)

// yieldRows passes the rows of the current sheet to [core.Input.Rows], without its empty columns.
func (w *workbook) yieldRows(sheet string) error {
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

		row := core.Row{Sheet: sheet, Number: int(own[0].row) + 1, Cells: cells, Stored: l.storedOf(own, len(cells))}
		dropRepeatedNumbers(row)
		if err := w.yield(row); err != nil {
			return err
		}
	}

	w.slots += l.slots
	return nil
}

// storedOf returns [core.Row.Stored] for the row that was laid out last.
func (l *sheetLayout) storedOf(own []sheetCell, width int) []*core.Stored {
	stored, isOwn := make([]*core.Stored, width), make([]bool, width)
	for _, c := range own {
		at := l.place(c.column)
		stored[at], isOwn[at] = c.stored, true
	}

	for i := range l.open {
		switch m := &l.open[i]; {
		case m.top == own[0].row:
			m.stored = new(repeated(core.Row{Stored: stored}.Cell(m.from).Stored))
		case !isOwn[m.from]:
			stored[m.from] = m.stored
		}
	}
	return stored
}

// repeated describes the further rows of a merged cell.
func repeated(first core.Stored) core.Stored {
	return core.Stored{Value: first.Value, IsPercent: first.IsPercent, IsMerged: true}
}

// dropRepeatedNumbers removes the numbers that a row got from merged cells above it, so that a sum has each once.
// A number in the first column, such as a year, labels its rows and stays.
func dropRepeatedNumbers(r core.Row) {
	for i := 1; i < len(r.Cells); i++ {
		if c := r.Cell(i); c.IsMerged && isAmount(c) {
			r.Cells[i], r.Stored[i] = "", nil
		}
	}
}

// isAmount reports whether a cell is a number, even if the workbook stores it as text.
func isAmount(c core.Cell) bool {
	_, isNumber := celltext.LoneNumber(strings.TrimSpace(c.Text))
	return isNumber || c.Value != ""
}

var sumFormula = lazyregexp.New(`(?i)^[=+]*(?:SUM\(|SUBTOTAL\((?:10)?9, ?)([$A-Z0-9]+:[$A-Z0-9]+)\)$`)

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

// percentFormat reports whether a style shows a fraction as a percentage, or only appends a percent sign.
func (w *workbook) percentFormat(style int) (isPercent, appendsSign bool) {
	if style < 0 || style >= len(w.styles) {
		return false, false
	}

	id := int(w.styles[style].format)
	code := cmp.Or(w.codes[id], builtinFormat(id))
	if !strings.Contains(code, "%") {
		return false, false
	}

	f := parseNumberFormat(code)
	if len(f) == 0 {
		return false, false
	}

	// In 0_%, the sign only gives the width of a space.
	hasLiteralSign := strings.HasSuffix(code, `%"`) || strings.HasSuffix(code, `\%`)
	return f[0].percents == 1, f[0].percents == 0 && hasLiteralSign
}
