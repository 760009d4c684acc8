package core

import (
	"slices"
	"strings"
)

// findHeaderBelowFields is [FindHeader] for rows that may begin with fields.
func findHeaderBelowFields(rows [][]string) headerInfo {
	at := HeaderBelowFields(rows)
	h := FindHeader(rows[at:])
	h.From, h.To = at+h.From, at+h.To
	return h
}

// HeaderBelowFields returns the index of a header that follows filled-in fields, such as "Site: North Mill | Inspector:
// Ida Alder", or 0 if the rows do not begin that way. The fields may be as wide as the list, but do not name its columns.
func HeaderBelowFields(all [][]string) int {
	rows := headerCells(all[:min(len(all), HeaderScanRows)])

	at, hasFields := 0, false
	for ; at < min(len(rows), MaxTitleRows) && (Filled(rows[at]) <= 1 || isFilledIn(rows[at], hasFields)); at++ {
		hasFields = hasFields || Filled(rows[at]) > 1
	}
	if !hasFields || at+1 >= len(rows) {
		return 0
	}

	// Names may have colons too, as the questions of a survey do. The row below them is then a record.
	names := rows[at]
	isNoName := func(cell string) bool { return isNumeric(cell) && !isPeriod(cell) || isValue(cell) }
	if !namesAllColumns(names) || slices.ContainsFunc(names, isNoName) {
		return 0
	}

	scorer, total := newColumnScorer(names, rows[at+1]), 0
	for i := range names {
		score := scorer.score(i, columnOf(rows[at+1:], i), len(rows)-at-1)
		if score < 0 {
			return 0
		}
		total += score
	}
	if total < max(certainHeaderScore, len(names)/2+1) {
		return 0
	}
	return at
}

// isFilledIn reports whether a row is fields, each in one cell or in two. Some may be empty.
func isFilledIn(row []string, followsFields bool) bool {
	cells := slices.DeleteFunc(slices.Clone(row), func(cell string) bool { return !HasText(cell) })

	// Without colons, it takes two fields that fill the row, since the upper row of a header may look like one.
	mayLackColons := len(cells) >= 4 && len(cells)%2 == 0 && len(cells) == len(row)

	var labels []string
	values := 0
	for i := 0; i < len(cells); i++ {
		label, value, isField := strings.Cut(cells[i], ": ")
		switch hasNeighbor := i+1 < len(cells) && !endsInColon(cells[i+1]); {
		case isField:
		case hasNeighbor && (endsInColon(label) || mayLackColons && (isLabel(label) || followsFields && i > 0)):
			i++
			value = cells[i]
		case !endsInColon(label):
			return false
		}

		// "Account: Name" is the name of a column.
		if isLabel(value) && !strings.Contains(value, " ") || strings.HasSuffix(value, "?") {
			return false
		}
		labels, values = append(labels, label), values+min(len(value), 1)
	}
	return values > 0 && allDifferent(labels)
}
