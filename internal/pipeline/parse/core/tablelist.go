package core

import (
	"slices"
	"strings"
)

// "Name: Position" states a fact, and a false one if the table is a form. A plain row under a wrong header only repeats
// a line. So values get names only in a table that is a list for certain, and this file decides that. Emphasis can speak
// against a list, but never for one.

// namesItsRows reports whether nothing contradicts a header. That is all that a marked one needs.
func (h tableHeader) namesItsRows() bool {
	if len(h.body) == 0 {
		return false
	}

	// Authors also mark the first row of a form, or of a list that goes on from another page.
	columns, next := h.columns(), h.body[0]
	isForm := len(columns) == 2 && isValue(h.text(columns[1])) ||
		h.isFields() && (next.isFields() || !isLabel(h.text(columns[1]))) ||
		h.hasInlineFields() && next.hasInlineFields()

	return !isForm && !next.countsOnFrom(h.TableRow) && !h.mostRows(func(r TableRow) bool { return !h.fits(r) })
}

// isCertain reports whether a header that the file does not mark names its rows. That takes two [tableHeader.signs], or
// one if the file declares that it has a list.
func (h tableHeader) isCertain(isDeclared bool) bool {
	if !h.namesItsRows() || h.isFields() || h.hasInlineFields() || h.hasGap() {
		return false
	}

	// The next row may be the header, a part of it, or the title of another table.
	next := h.body[0]
	if next.isEmphasizedNames() && !h.standsOutFrom(next) || h.mayEndAt(next, h.body[len(h.body)-1]) ||
		h.misfits(next) > 0 {
		return false
	}

	// Too many values lack a name of their own.
	isIrregular := func(r TableRow) bool { return h.misfits(r) > 0 || !h.isRecord(r) }
	if 3*countOf(h.body, isIrregular) > len(h.body) {
		return false
	}

	signs, hasValue := h.signs()
	return !hasValue && (signs >= 2 && !h.mayBeForm() || signs >= 1 && isDeclared)
}

// signs counts what shows that the header's cells are names: a common name of a column, and a cell that differs from
// the values below it. hasValue reports a cell that is like those values.
func (h tableHeader) signs() (n int, hasValue bool) {
	if len(h.body) == 0 {
		return 0, false
	}

	isCommonName := func(name string) bool { return isLabel(name) && !strings.Contains(name, " ") }
	hasOnlyCommonNames := countOf(h.names, isCommonName) == Filled(h.names) && allDifferent(h.names)

	scorer := newColumnScorer(h.names, h.body[0].Cells)
	for _, column := range h.columns() {
		name, values := h.names[column], h.valuesOf(column)
		score := scorer.score(column, values, len(h.body))
		hasValue = hasValue || score < -1 || isPlaceholder(name)

		// A form has common names in its first column too, but other words beside them.
		if isLabel(name) && (column > firstFilled(h.body[0].Cells) || hasOnlyCommonNames) {
			n++
		}

		isOtherType := func(v string) bool {
			return shapeOf(v) > max(shapeOf(name), shapeSentence) || isMark(v) && !isMark(name)
		}
		isSeries := shapeOf(name) == shapeNumber && score > 0 // years, or the days of a month
		isCategorical := len(values) > 3 && 2*distinctCount(values) <= len(values)
		if isSeries || isCategorical || len(values) > 0 && 4*countOf(values, isOtherType) >= 3*len(values) {
			n++
		}
	}
	return n, hasValue
}

// hasGap reports whether an empty column parts the values, as it does a list from whatever stands beside it.
func (h tableHeader) hasGap() bool {
	used := slices.DeleteFunc(h.columns(), func(i int) bool { return len(h.valuesOf(i)) == 0 })
	if len(used) == 0 {
		return false
	}

	for i := used[0] + 1; i <= used[len(used)-1]; i++ {
		if slices.Contains(h.AfterGaps, i) || h.names[i] == "" && len(h.valuesOf(i)) == 0 {
			return true
		}
	}
	return false
}

// resumesAt reports whether a list goes on with a row, after an empty row or one that is no record.
func (h tableHeader) resumesAt(r TableRow) bool {
	columns := r.columns()
	sums := countOf(columns, func(i int) bool { return h.isNumericColumn(i) && isFigure(r.text(i)) })
	isSum := sums > 1 && sums >= len(columns)-1 || len(columns) == 1 && isFigure(r.first())
	return h.isMarked || isSum || h.resemblesRecord(r)
}

// resemblesRecord reports whether a row has its numbers and words where one of the first records has them.
func (h tableHeader) resemblesRecord(r TableRow) bool {
	columns := r.columns()
	return slices.ContainsFunc(h.body, func(record TableRow) bool {
		isAlike := func(i int) bool { return record.text(i) != "" && isFigure(record.text(i)) == isFigure(r.text(i)) }
		return 3*countOf(columns, isAlike) > 2*max(len(columns), len(record.columns())) && h.isRecord(record)
	})
}

// mayBeForm reports whether the rows can be read as labels with their values.
func (h tableHeader) mayBeForm() bool {
	const maxColumns = 6 // three fields side by side

	hasLabels := func(column int) bool {
		values := h.valuesOf(column)
		return 2*countOf(values, isWords) > len(values) && distinctCount(values) == len(values)
	}

	// The names are down the first column.
	columns := h.columns()
	if first := h.valuesOf(columns[0]); 2*countOf(first, isLabel) > len(first) && hasLabels(columns[0]) {
		return true
	}

	// Fields stand side by side.
	if len(columns)%2 == 1 || len(columns) > maxColumns {
		return false
	}
	for field := range slices.Chunk(columns, 2) {
		if !hasLabels(field[0]) || isLabel(h.text(field[1])) {
			return false
		}
	}
	return true
}

// isRecord reports whether the header applies to a row. Subheadings, sums and signatures have labels of their own.
func (h tableHeader) isRecord(r TableRow) bool {
	const maxSumCells = 3 // "Tax | 8% | 4.00"

	columns := r.columns()
	first, last := columns[0], columns[len(columns)-1]
	isAmongNumbers := func(i int) bool { return h.isNumericColumn(i) && isWords(r.text(i)) && len(r.text(i)) > 2 }
	standsOut := r.isEmphasized() && !h.mostRows(TableRow.isEmphasized)

	if len(columns) == 1 {
		isInFirstColumn := first <= firstFilled(h.names) && !h.isNumericColumn(first)
		maySubhead := isInFirstColumn && (!h.isMarked || standsOut)
		return !maySubhead && !isAmongNumbers(first) && !endsInColon(r.text(first))
	}

	isNarrow, hasLabel := 2*len(columns) <= len(h.names), h.isRowLabel(r.Cells, first)
	isSubheading := (isNarrow && standsOut || hasLabel && h.misfits(r) > 0) && countOf(r.Cells, isNumeric) == 0

	isShort := (isNarrow || len(columns) <= maxSumCells) && len(columns) < Filled(h.names)
	mayBeSum := isShort && isFigure(r.text(last)) && columnSpan(r.Cells, first) == 1
	isSum := mayBeSum && (slices.ContainsFunc(columns, isAmongNumbers) || h.namesTotal(r.Cells, first))

	return h.fits(r) && !r.hasField() && !isSum && !isSubheading && !h.sharesNames(r)
}

// isRowLabel reports whether a cell is no value of its column, because it names a total, or begins its row and is merged
// over several columns.
func (h tableHeader) isRowLabel(cells []string, i int) bool {
	const maxNames = 2

	if i >= len(h.names) || isNumeric(cells[i]) {
		return false
	}

	end := min(i+columnSpan(cells, i), len(h.names))
	isOutOfPlace := end > i+1 || !h.isMarked && (i == firstFilled(cells) || h.isNumericColumn(i))
	if isOutOfPlace && h.namesTotal(cells, i) {
		return true
	}
	if end == i+1 || i != firstFilled(cells) {
		return false
	}

	names := len(slices.Compact(slices.Clone(h.names[i:end])))
	return names > maxNames || names > 1 && (h.isNumericColumn(i) || h.isNumericColumn(end-1))
}

// namesTotal reports whether a cell after the first column labels the number beside it.
func (h tableHeader) namesTotal(cells []string, i int) bool {
	const maxBytes = 30

	text := strings.TrimSpace(cells[i])
	if i <= firstFilled(h.names) || len(text) > maxBytes ||
		!endsInColon(text) && !strings.Contains(strings.ToLower(text), "total") {
		return false
	}

	rest := cells[i+1:]
	return Filled(rest) > 0 && isFigure(strings.TrimSpace(rest[firstFilled(rest)]))
}
