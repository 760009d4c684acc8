package core

import (
	"slices"
	"strings"
)

// "Name: Position" states a fact, and a false one if the table is a form. A row that is written as it stands states
// nothing. So [FindHeader] only proposes a header here, and values get its names only on evidence.

// proposedHeader is a possible header with the rows below it.
type proposedHeader struct {
	TableRow                  // its last row
	names          []string   // of all its rows, joined
	body           []TableRow // the first rows that have several cells
	hasGroups      bool       // a merged cell in an upper row is over several names
	followsItsLike bool       // the row above has the same cells
}

// proposeHeader takes the rows [from, to) for a header.
func proposeHeader(rows []TableRow, from, to int) proposedHeader {
	h := proposedHeader{TableRow: rows[to-1], names: joinHeader(cellsOf(rows[from:to]))}
	h.hasGroups = to > from+1 && slices.Contains(rows[from].Cells, Spanned)
	h.followsItsLike = from > 0 && slices.Equal(rows[from-1].columns(), h.columns())

	for _, row := range rows[to:min(to+HeaderScanRows, len(rows))] {
		if len(h.body) > 0 && row.isEmphasizedNames() && row.standsOutFrom(h.body[0]) {
			break // another table may begin
		}
		if Filled(row.Cells) > 1 {
			h.body = append(h.body, row)
		}
	}
	return h
}

// emphasizedHeader returns the index of the first row whose formatting shows that it is a header, or -1.
func emphasizedHeader(rows []TableRow) int {
	for i, row := range rows[:min(len(rows), MaxTitleRows)] {
		if !row.isEmphasizedNames() || i > 0 && row.mayBeHighlighted(rows[i-1]) {
			continue
		}

		h := proposeHeader(rows, i, i+1)
		if h.standsOut() && !h.body[0].isEmphasizedNames() && h.isRegular() && h.hasEvidence() && !h.hasField() {
			return i
		}
	}
	return -1
}

// hasEvidence reports whether formatting or content confirm a header that the file does not declare.
func (h proposedHeader) hasEvidence() bool {
	switch {
	case h.isContradicted(), h.isFields(), h.isLikeItsValues(), h.mostRows(TableRow.hasInnerLabel):
		return false
	case len(h.body) > 0 && h.body[0].isEmphasizedNames() && misfits(h.names, h.body[0]) > 0:
		return false // the next row may be the header
	case h.standsOut(), h.namesNumbers():
		return true
	case h.count(h.columns(), endsInColon) == Filled(h.Cells):
		return false // fields that are not filled in
	}
	return !h.followsItsLike && !h.hasField() && h.isRegular() && !h.mayBeForm()
}

// isContradicted reports whether even a declared header is none. Table styles mark any first row as one.
func (h proposedHeader) isContradicted() bool {
	if len(h.body) == 0 {
		return false
	}

	hasOwnValue := func(cell string) bool { return strings.Contains(strings.TrimSpace(cell), ": ") }
	hasOwnValues := func(r TableRow) bool { return 2*countOf(r.Cells, hasOwnValue) >= Filled(r.Cells) }
	if hasOwnValues(h.TableRow) && hasOwnValues(h.body[0]) {
		return true // "Name: Ida | Room: 12"
	}
	return h.isNumbered() || h.isForm() || h.mostRows(func(r TableRow) bool { return !fitsColumns(h.names, r) })
}

// isNumbered reports whether the next row counts on from the header, as in a list that continues an earlier one.
func (h proposedHeader) isNumbered() bool {
	first := max(firstFilled(h.Cells), 0)
	number := func(r TableRow) int { return integerOrZero(strings.TrimRight(r.text(first), ".)")) }
	return number(h.TableRow) > 0 && number(h.body[0]) == number(h.TableRow)+1
}

// namesNumbers reports whether most columns have a name above numbers. In a form, half of them hold labels.
func (h proposedHeader) namesNumbers() bool {
	isAboveNumbers := func(i int) bool {
		below := h.valuesOf(i)
		isName := !isNumeric(h.text(i)) || isPeriod(h.text(i))
		return isName && len(below) > 1 && 4*countOf(below, isNumeric) >= 3*len(below)
	}
	return 3*countOf(h.columns(), isAboveNumbers) >= 2*len(h.columns())
}

// isLikeItsValues reports whether the row has a date above a date, as the bold first row of a group does.
func (h proposedHeader) isLikeItsValues() bool {
	isDate := func(cell string) bool { return isPeriod(cell) && !isYear(cell) }
	return slices.ContainsFunc(h.columns(), func(i int) bool {
		return isDate(h.text(i)) && slices.ContainsFunc(h.valuesOf(i), isDate)
	})
}

// isForm reports whether the header is itself labels with their values.
func (h proposedHeader) isForm() bool {
	labels, values := h.asFields()
	hasColons := func(r TableRow) bool { return r.count(labels, endsInColon) == len(labels) }
	if len(values) == 0 || len(h.body) == 0 {
		return false
	}
	if hasColons(h.TableRow) && hasColons(h.body[0]) {
		return true
	}

	isValue := func(cell string) bool { return isAmount(cell) || shapeOf(cell) == shapeAddress }
	hasCommonLabels := func(r TableRow) bool { return 2*r.count(labels, isLabel) >= len(labels) }
	switch {
	case h.count(values, isLabel) == len(values):
		return false // "Term | Definition"
	case h.isFields():
		return true
	case len(labels) != len(values) || !h.mayHaveLabelsBelow():
		return false
	case len(values) == 1 && len(h.text(values[0])) > RepeatBytes && !h.standsOut():
		return true // a term and its explanation
	case h.count(values, isValue) > 0:
		return h.count(labels, isValue) == 0 // "Budget | $280"
	}

	hasLabels := func(r TableRow) bool { return hasCommonLabels(r) || hasColons(r) }
	return h.count(values, isLabel)+h.count(values, isYear) == 0 &&
		hasCommonLabels(h.TableRow) && 2*countOf(h.body, hasLabels) >= len(h.body)
}

// mayBeForm reports whether nothing speaks against reading each row as labels with their values.
func (h proposedHeader) mayBeForm() bool {
	const maxFields = 3 // side by side

	labels, values := h.asFields()
	if len(values) > maxFields || h.hasGroups || h.count(labels, isNumeric) > 0 || !h.mayHaveLabelsBelow() {
		return false
	}

	namesColumn := func(i int) bool {
		name, below := h.text(i), h.valuesOf(i)
		isOfOtherType := func(v string) bool {
			return shapeOf(v) > shapeOf(name) && (isNumeric(v) || shapeOf(v) == shapeAddress)
		}
		return isLabel(name) || len(below) > 0 && 4*countOf(below, isOfOtherType) >= 3*len(below)
	}
	if last := len(labels) - 1; last == len(values) && len(h.valuesOf(labels[last])) > 0 && namesColumn(labels[last]) {
		return false // labels in the last column would have no values
	}
	return 2*countOf(values, namesColumn) <= len(values)
}

// mayHaveLabelsBelow reports whether the columns that would hold a form's labels have only distinct words.
func (h proposedHeader) mayHaveLabelsBelow() bool {
	labels, _ := h.asFields()
	return !slices.ContainsFunc(labels, func(i int) bool {
		below := h.valuesOf(i)
		others := countOf(below, func(v string) bool { return shapeOf(v) > shapeSentence })
		distinct := len(slices.Compact(slices.Sorted(slices.Values(below))))
		return 2*others > len(below) || 3*distinct <= 2*len(below) && len(below) > 0
	})
}

// asFields returns the columns in which a form would have its labels, and those of their values.
func (h proposedHeader) asFields() (labels, values []int) {
	for field := range slices.Chunk(h.columns(), 2) {
		labels, values = append(labels, field[0]), append(values, field[1:]...)
	}
	return labels, values
}

func (h proposedHeader) standsOut() bool { return h.mostRows(h.standsOutFrom) }

// isRegular reports whether the rows are records, with a column for nearly each of their values.
func (h proposedHeader) isRegular() bool {
	return len(h.body) > 0 && !h.mostRows(func(r TableRow) bool {
		hasLabels := 3*r.count(r.columns(), endsInColon) >= Filled(r.Cells)
		return hasLabels || 3*misfits(h.names, r) > Filled(r.Cells)
	})
}

func (h proposedHeader) mostRows(are func(TableRow) bool) bool {
	return 2*countOf(h.body, are) > len(h.body)
}

func (h proposedHeader) valuesOf(column int) (values []string) {
	for _, row := range h.body {
		if text := row.text(column); text != "" {
			values = append(values, text)
		}
	}
	return values
}

// misfits counts the cells after the first that have no name, the same as the previous cell, or several.
func misfits(names []string, r TableRow) (n int) {
	columns := r.columns()
	for k := 1; k < len(columns); k++ {
		i := columns[k]
		last := min(i+columnSpan(r.Cells, i), len(names)) - 1
		if i >= len(names) || names[i] == "" || names[i] == names[columns[k-1]] || names[i] != names[last] {
			n++
		}
	}
	return n
}

// fitsColumns reports whether a row is divided roughly as its header is. The sections of a form are not.
func fitsColumns(names []string, r TableRow) bool {
	n := misfits(names, r)
	return n < 2 || 2*n < Filled(r.Cells)
}

// isRecord reports whether the current header applies to a row. Sums and signatures below a list have labels of their
// own.
func (t *TableText) isRecord(r TableRow) bool {
	columns := r.columns()
	if len(columns) < 2 {
		return !t.isNote(r.text(columns[0]), columns[0])
	}

	// Names that are merged downwards appear again in the last row of their header.
	isOwnName := func(i int) bool { return i < len(t.header) && r.text(i) == t.header[i] }
	ownNames := countOf(columns, isOwnName)
	repeatsHeader := 2*ownNames >= len(columns) && (ownNames > 1 || r.Emphasis != nil)
	if repeatsHeader || !fitsColumns(t.header, r) {
		return false
	}

	// Labels, such as "Name | Title | Date" below a signature, rarely keep to the columns.
	hasLabels := func() bool { return t.isRowLabel(r.Cells, columns[0]) || 2*r.count(columns, isLabel) > len(columns) }
	if r.hasInnerLabel() || misfits(t.header, r) > 0 && hasLabels() {
		return false
	}

	label, value := columns[0], columns[1]
	isInFirstColumn := label <= firstFilled(t.header)
	switch {
	case !isInFirstColumn && len(columns) <= 3 && t.isMisplacedLabel(r.text(label), label):
		return false // "Tax: | 8% | 4.00"
	case len(columns) == 2 && isNumeric(r.text(value)) && t.isNumericColumn(value):
		return true
	}

	// A first column may be bold in all records.
	isLikeFirstRecord := len(columns) == 2 && t.firstRecord.labels(label, value)
	return isLikeFirstRecord || !r.isFields()
}

// isNote reports whether the only cell of a row is no value of its column, such as a remark below serial numbers.
func (t *TableText) isNote(cell string, column int) bool {
	if endsInColon(cell) && len(cell) <= RepeatBytes {
		return true
	}

	isPhrase := shapeOf(cell) <= shapeSentence && strings.Contains(cell, " ")
	return isPhrase && column == firstFilled(t.header) && t.isNumericColumn(column)
}

// isMisplacedLabel reports whether a cell belongs to its neighbor, and not to its column.
func (t *TableText) isMisplacedLabel(cell string, column int) bool {
	namesSum := len(cell) <= RepeatBytes && strings.Contains(strings.ToLower(cell), "total")
	return endsInColon(cell) || namesSum || t.isNumericColumn(column) && shapeOf(cell) == shapeWords
}

func (t *TableText) isNumericColumn(i int) bool { return i < len(t.numeric) && t.numeric[i] }

// startsTable reports whether a row is the header of another table, with no empty row above it.
func (t *TableText) startsTable(r TableRow) bool {
	if !t.followsValues || !r.isEmphasizedNames() || r.isFields() {
		return false
	}
	if t.header == nil {
		return !r.mayBeHighlighted(t.previous)
	}
	if t.firstRecord.isEmphasizedNames() && !r.standsOutFrom(t.firstRecord) || slices.Equal(r.Cells, t.header) {
		return false
	}

	// Emphasis alone may highlight a record, or the title of a group.
	labels := countOf(r.Cells, isLabel)
	return 2*labels > Filled(r.Cells) || labels > 0 && t.strayRows > 0 || !fitsColumns(t.header, r)
}

// mayLeadGroup reports whether an emphasized row after an empty one may be the first record of a group.
func (t *TableText) mayLeadGroup(r TableRow) bool {
	if misfits(t.header, r) > 0 || countOf(r.Cells, isLabel) > 0 || !r.mayBeHighlighted(t.previous) {
		return false
	}

	// That it has no common name of a column says little if the header has none either.
	return countOf(t.header, isLabel) > 0 || !r.emphasis(firstFilled(r.Cells)).Shaded
}

// startsSection reports whether a row has titles side by side, each over several columns of the current header.
func (t *TableText) startsSection(r TableRow) bool {
	if !t.isRowLabel(r.Cells, firstFilled(r.Cells)) {
		return false
	}
	return misfits(t.header, r) > 0 && countOf(r.Cells, isNumeric) == 0
}
