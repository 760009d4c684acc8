package core

import "slices"

// This file finds the probable header of a table, and where the next table begins. A wrong guess only makes chunks
// repeat the wrong line, or ends a list early.

// maxHeaderRows limits a probable header.
const maxHeaderRows = 3

// tableHeader is a header with the first rows below it.
type tableHeader struct {
	TableRow            // its row, or its names if it has several
	from, to int        // its rows, which may be none
	isMarked bool       // by the file, or by being the header of a CSV file
	names    []string   // of all its rows, joined
	body     []TableRow // the first rows that have several cells
	numeric  []bool     // the columns whose values there are numbers
}

// headerAt takes the rows [from, to) for a header.
func headerAt(rows []TableRow, from, to int) tableHeader {
	h := tableHeader{from: from, to: to}
	if from == to {
		return h
	}

	h.TableRow = rows[to-1]
	h.setNames(joinHeader(cellsOf(rows[from:to])))

	for _, row := range rows[to:min(to+HeaderScanRows, len(rows))] {
		if n := len(h.body); n > 0 && h.mayEndAt(row, h.body[n-1]) {
			break
		}
		if Filled(row.Cells) > 1 && !slices.Equal(row.Cells, h.Cells) { // a header is repeated for each page
			h.body = append(h.body, row)
		}
	}

	h.numeric = make([]bool, min(len(h.names), HeaderScanColumns))
	for i := range h.numeric {
		values := h.valuesOf(i)

		// Labels of sums may follow, in the first column even after one serial number.
		beginsWithNumbers := len(values) > 1 && isFigure(values[0]) && (i == 0 || isFigure(values[1]))
		h.numeric[i] = beginsWithNumbers || 2*countOf(values, isFigure) > len(values)
	}
	return h
}

func (h *tableHeader) setNames(names []string) {
	for i, name := range names {
		names[i] = cleanCell(name)
	}

	h.names = names
	if h.to > h.from+1 {
		h.Cells = names
	}
}

// probableHeader returns the rows that each chunk of a table should repeat: the first wide row of words that stands out,
// or else those that were found by their content, or else the first wide row of words.
func probableHeader(rows []TableRow, found headerInfo) tableHeader {
	candidates := headerCandidates(rows)
	from, to := found.From, found.To
	isFound := to > from && !found.Doubtful
	if to == from && !found.keyed && len(candidates) > 0 {
		from, to = candidates[0], candidates[0]+1
	}

	if at := firstToStandOut(rows, candidates); at >= 0 && (at >= to || at < from && !isFound) {
		// With values like those below it, it is only a highlighted record.
		if _, hasValue := headerAt(rows, at, at+1).signs(); !hasValue || to == from || at < from {
			// The emphasized rows directly above it group its names, or are the other half of them.
			for from, to = at, at+1; from > 0 && to-from < maxHeaderRows && rows[from-1].isEmphasizedNames(); {
				from--
			}
		}
	}
	return headerAt(rows, from, to)
}

// withNamesBelow extends a probable header by the next rows, as long as they have words above numbers. Pivot tables and
// timelines name their first columns there.
func (h tableHeader) withNamesBelow(rows []TableRow) tableHeader {
	to := h.to
	for ; h.names != nil && to < min(h.from+maxHeaderRows, len(rows)) && !rows[to].hasValue(); to++ {
		if next := headerAt(rows, to, to+1); Filled(next.Cells) < 2 || next.wordsAmongNumbers(next.TableRow) == 0 {
			break
		}
	}
	return headerAt(rows, h.from, to)
}

// headerCandidates returns the indexes of the leading rows that are about as wide as most, and consist of words.
func headerCandidates(rows []TableRow) (candidates []int) {
	var widths, words []int
	for _, r := range rows {
		words = append(words, Filled(r.Cells)-countOf(r.Cells, isValue))
		if n := Filled(r.Cells); n > 1 {
			widths = append(widths, n)
		}
	}
	slices.Sort(widths)

	for i, r := range rows[:min(len(rows), MaxTitleRows)] {
		// Names may be numbers too, such as the hours of a day. Their row then has more words than any other.
		hasMostWords := words[i] > 2 && countOf(words, func(n int) bool { return n >= words[i] }) == 1
		if n := Filled(r.Cells); n > 1 && 2*n > widths[len(widths)/2] && (3*words[i] >= 2*n || hasMostWords) {
			candidates = append(candidates, i)
		}
	}
	return candidates
}

// firstToStandOut returns the first candidate that has more emphasis than the next row of its width, or -1.
func firstToStandOut(rows []TableRow, candidates []int) int {
	for _, at := range candidates {
		row, below := rows[at], rows[at+1:]
		next := slices.IndexFunc(below, func(r TableRow) bool { return Filled(r.Cells) > max(1, Filled(row.Cells)/3) })
		isField := endsInColon(row.first()) && !endsInColon(row.text(row.columns()[1]))
		if next >= 0 && !isField && row.standsOutFrom(below[next]) {
			return at
		}
	}
	return -1
}

// mayEndAt reports whether a row may be the header of another table, although no empty row is above it.
func (h tableHeader) mayEndAt(r, above TableRow) bool {
	n := Filled(r.Cells)
	if n < 2 || r.hasValue() || slices.Equal(r.Cells, h.Cells) || r.isFields() {
		return false
	}

	hasCommonNames := n > 2 && 2*countOf(r.Cells, isLabel) > n
	namesNumbers := h.wordsAmongNumbers(r) > 1 && allDifferent(r.Cells)
	return r.isEmphasized() && r.standsOutFrom(above) || hasCommonNames || namesNumbers || h.sharesNames(r)
}

// continuesIn reports whether some rows belong to the header's table. They do unless they begin with a header of
// their own, or most of them do not fit its columns.
func (h tableHeader) continuesIn(rows []TableRow, found headerInfo, isAfterGap bool) bool {
	at := slices.IndexFunc(rows, func(r TableRow) bool { return Filled(r.Cells) > 1 })
	if h.names == nil || at < 0 {
		return h.names != nil
	}
	if found.startsTable && found.From <= at {
		return false
	}

	next := headerAt(rows, at, at+1)
	if len(h.body) > 0 && h.mayEndAt(rows[at], h.body[0]) {
		// A gap may part the groups of a list. If its header has common names, another would have some too.
		isSetApart := isAfterGap && (at > 0 || !slices.ContainsFunc(h.names, isLabel))
		return !h.sharesNames(rows[at]) && h.hasHighlighted(next, isSetApart)
	}

	isOther := func(r TableRow) bool {
		isUnnamed := func(i int) bool {
			return (i >= len(h.names) || h.names[i] == "") && i > firstFilled(h.names) && len(h.valuesOf(i)) == 0
		}
		numeric := countOf(r.columns(), func(i int) bool { return i > 0 && h.isNumericColumn(i) })
		return 4*countOf(r.columns(), isUnnamed) > Filled(r.Cells) || 2*h.wordsAmongNumbers(r) > numeric
	}
	return 2*countOf(append(next.body, rows[at]), isOther) <= len(next.body)
}

// hasHighlighted reports whether what looks like the next header is a row of this table: a record that has values like
// those around it or that only emphasis sets apart, or the title of a group, which is narrower than its rows.
func (h tableHeader) hasHighlighted(next tableHeader, isSetApart bool) bool {
	isValue := func(i int) bool { return nameScore(next.text(i), slices.Concat(next.valuesOf(i), h.valuesOf(i))) < -1 }
	isWider := func(r TableRow) bool { return next.misfits(r) > h.misfits(r) }

	signs, _ := next.signs()
	isAlike := !isSetApart && signs == 0 && h.misfits(next.TableRow) == 0 && !isLabel(next.first())
	isGroupTitle := next.mostRows(isWider) && h.wordsAmongNumbers(next.TableRow) < 2
	return isAlike || isGroupTitle || slices.ContainsFunc(next.columns(), isValue)
}

// misfits counts the cells after the first that have no name, the same as the previous cell, or several.
func (h tableHeader) misfits(r TableRow) (n int) {
	columns := r.columns()
	for k := 1; k < len(columns); k++ {
		i := columns[k]
		last := min(i+columnSpan(r.Cells, i), len(h.names)) - 1
		if i >= len(h.names) || h.names[i] == "" || h.names[i] == h.names[columns[k-1]] || h.names[i] != h.names[last] {
			n++
		}
	}
	return n
}

// fits reports whether a row is divided roughly as the header is. The sections of a form are not.
func (h tableHeader) fits(r TableRow) bool {
	n := h.misfits(r)
	return n < 2 || 2*n < Filled(r.Cells)
}

// sharesNames reports whether several cells of a row are their columns' names, as in a header with other columns too.
func (h tableHeader) sharesNames(r TableRow) bool {
	isOwnName := func(i int) bool { return i < len(h.names) && r.text(i) == h.names[i] && !isNumeric(r.text(i)) }
	n := countOf(r.columns(), isOwnName)
	return n > 1 && (!h.isMarked || 2*n >= Filled(r.Cells))
}

// wordsAmongNumbers counts the cells after the first column that have a word in a column of numbers. Short ones, such as
// "n/a", stand for numbers.
func (h tableHeader) wordsAmongNumbers(r TableRow) int {
	return countOf(r.columns(), func(i int) bool {
		return i > 0 && h.isNumericColumn(i) && !isFigure(r.text(i)) && len(r.text(i)) > 3
	})
}

func (h tableHeader) isNumericColumn(i int) bool { return i < len(h.numeric) && h.numeric[i] }

func (h tableHeader) mostRows(are func(TableRow) bool) bool {
	return 2*countOf(h.body, are) > len(h.body)
}

func (h tableHeader) valuesOf(column int) (values []string) {
	for _, row := range h.body {
		if text := row.text(column); text != "" {
			values = append(values, text)
		}
	}
	return values
}
