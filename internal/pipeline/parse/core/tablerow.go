package core

import (
	"slices"
	"strings"
)

// Emphasis is the formatting that sets names apart from values.
type Emphasis struct{ Bold, Shaded bool }

// exceeds reports whether a cell stands out from another. Bold type outweighs shading, because forms also shade the
// cells that are to be filled in.
func (e Emphasis) exceeds(o Emphasis) bool {
	return e.Bold && !o.Bold || e.Bold == o.Bold && e.Shaded && !o.Shaded
}

// TableRow is the cells of a row, with their formatting.
type TableRow struct {
	Cells    []string
	Emphasis []Emphasis // by column; it may be shorter

	// AfterGaps has the columns of a sheet that follow an empty one, which Cells leaves out.
	AfterGaps []int
}

// TableRows combines texts with their formatting, which may have fewer rows.
func TableRows(cells [][]string, emphasis [][]Emphasis) []TableRow {
	rows := make([]TableRow, len(cells))
	for i := range rows {
		rows[i].Cells = cells[i]
		if i < len(emphasis) {
			rows[i].Emphasis = emphasis[i]
		}
	}
	return rows
}

// WithEmphasis sets the formatting of a column, and extends the row if necessary.
func WithEmphasis(row []Emphasis, column int, e Emphasis) []Emphasis {
	if e == (Emphasis{}) {
		return row
	}

	row = append(row, make([]Emphasis, max(0, column+1-len(row)))...)
	row[column] = e
	return row
}

func cellsOf(rows []TableRow) [][]string {
	cells := make([][]string, len(rows))
	for i, row := range rows {
		cells[i] = row.Cells
	}
	return cells
}

func (r TableRow) text(column int) string {
	if column >= len(r.Cells) {
		return ""
	}
	return strings.TrimSpace(r.Cells[column])
}

// first returns the first text of a row.
func (r TableRow) first() string { return r.text(firstFilled(r.Cells)) }

func (r TableRow) emphasis(column int) Emphasis {
	if column >= len(r.Emphasis) {
		return Emphasis{}
	}
	return r.Emphasis[column]
}

// columns returns the first HeaderScanColumns columns that have text.
func (r TableRow) columns() []int {
	columns := make([]int, 0, min(len(r.Cells), HeaderScanColumns))
	for i, cell := range r.Cells {
		if HasText(cell) && len(columns) < HeaderScanColumns {
			columns = append(columns, i)
		}
	}
	return columns
}

// standsOutFrom reports whether most cells have more emphasis than those of another row. The first column is ignored,
// because it is often bold throughout.
func (r TableRow) standsOutFrom(other TableRow) bool {
	shared, stronger := 0, 0
	for i := min(firstFilled(r.Cells), firstFilled(other.Cells)) + 1; i < len(r.Cells); i++ {
		if r.text(i) == "" || other.text(i) == "" {
			continue
		}
		shared++
		if r.emphasis(i).exceeds(other.emphasis(i)) {
			stronger++
		}
	}
	return 2*stronger > shared
}

// isEmphasized reports whether each cell of a row is emphasized.
func (r TableRow) isEmphasized() bool {
	for i, cell := range r.Cells {
		if HasText(cell) && r.emphasis(i) == (Emphasis{}) {
			return false
		}
	}
	return true
}

// isEmphasizedNames reports whether a row has several cells, all of them emphasized and none a value or a field.
func (r TableRow) isEmphasizedNames() bool {
	return Filled(r.Cells) > 1 && r.isEmphasized() && !r.hasValue() && !r.isFields() && !r.hasInlineFields()
}

// labels reports whether a cell looks like the label of another, by its colon or its emphasis.
func (r TableRow) labels(label, value int) bool {
	const maxLabelBytes = 100

	text := r.text(label)
	isMarked := endsInColon(text) || r.emphasis(label).exceeds(r.emphasis(value))
	return isMarked && len(text) <= maxLabelBytes && !endsInColon(r.text(value)) && shapeOf(text) != shapeNumber
}

// isFields reports whether labels and values alternate in a row. The last field may be empty.
func (r TableRow) isFields() bool {
	columns := r.columns()
	for field := range slices.Chunk(columns, 2) {
		if len(field) == 2 && !r.labels(field[0], field[1]) {
			return false
		}
	}

	n := len(columns)
	return n > 1 && (n%2 == 0 || r.labels(columns[n-1], columns[n-2]))
}

// hasInlineFields reports whether most cells have a label and a value, as in "Name: Ida | Room: 12".
func (r TableRow) hasInlineFields() bool {
	isField := func(cell string) bool { return strings.Contains(strings.TrimSpace(cell), ": ") }
	return 2*countOf(r.Cells, isField) >= Filled(r.Cells)
}

// hasField reports whether a short row has a cell that labels its neighbor, as in "Checked by: | Ida". The first cell
// may label numbers, as "Total:" does.
func (r TableRow) hasField() bool {
	const maxCells, maxLabelBytes = 6, 30

	isLabel := func(i int) bool { return len(r.text(i)) <= maxLabelBytes && endsInColon(r.text(i)) }
	columns := r.columns()
	hasFirstField := isLabel(columns[0]) && !isNumeric(r.text(columns[1]))
	return len(columns) <= maxCells && (hasFirstField || slices.ContainsFunc(columns[1:], isLabel))
}

// countsOnFrom reports whether both rows begin with a serial number, and this one with the same or the next.
func (r TableRow) countsOnFrom(above TableRow) bool {
	first := firstFilled(above.Cells)
	number := func(r TableRow) int { return integerOrZero(strings.TrimRight(r.text(first), ".)")) }

	step := number(r) - number(above)
	return number(above) > 0 && (step == 0 || step == 1) && slices.ContainsFunc(above.Cells, func(cell string) bool {
		return HasText(cell) && !isNumeric(cell)
	})
}

// hasValue reports whether a row has a cell that can be no name of a column.
func (r TableRow) hasValue() bool { return slices.ContainsFunc(r.Cells, isValue) }

func endsInColon(cell string) bool {
	return strings.HasSuffix(cell, ":") || strings.HasSuffix(cell, "：")
}
