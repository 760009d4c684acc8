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

// count returns how many cells of some columns match.
func (r TableRow) count(columns []int, matches func(string) bool) int {
	return countOf(columns, func(i int) bool { return matches(r.text(i)) })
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

// isEmphasizedNames reports whether a row has several cells, all of them emphasized and none a number.
func (r TableRow) isEmphasizedNames() bool {
	for i, cell := range r.Cells {
		if HasText(cell) && (r.emphasis(i) == Emphasis{} || isNumeric(cell)) {
			return false
		}
	}
	return Filled(r.Cells) > 1
}

// mayBeHighlighted reports whether an emphasized row may be a record like the one above it.
func (r TableRow) mayBeHighlighted(above TableRow) bool {
	isAlike := 3*r.count(above.columns(), HasText) >= 2*max(Filled(r.Cells), Filled(above.Cells))
	return isAlike && above.count(above.columns(), endsInColon) == 0 && 2*countOf(r.Cells, isLabel) < Filled(r.Cells)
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

// hasField reports whether a row has a label, and a good part of its cells look like values beside that.
func (r TableRow) hasField() bool {
	columns := r.columns()
	for k := 1; k < len(columns); k++ {
		if label := columns[k-1]; r.labels(label, columns[k]) {
			isValue := func(i int) bool {
				return r.labels(label, i) && (endsInColon(r.text(label)) || !isLabel(r.text(i)))
			}
			return 3*countOf(columns, isValue) >= len(columns)
		}
	}
	return false
}

// hasInnerLabel reports whether a short row has a label after its first cell, as a field beside an address has.
func (r TableRow) hasInnerLabel() bool {
	const maxCells, maxLabelBytes = 6, 30

	isLabel := func(cell string) bool { return len(cell) <= maxLabelBytes && endsInColon(strings.TrimSpace(cell)) }
	return Filled(r.Cells) <= maxCells && slices.ContainsFunc(r.Cells[firstFilled(r.Cells)+1:], isLabel)
}

func endsInColon(cell string) bool {
	return strings.HasSuffix(cell, ":") || strings.HasSuffix(cell, "：")
}
