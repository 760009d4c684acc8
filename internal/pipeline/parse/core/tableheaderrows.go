package core

import (
	"slices"
	"strings"
)

// isTwoRowHeader reports whether upper and lower form a two-row header. The upper row has merged cells, and the
// lower row names the columns under them. In the other columns, the lower row is empty or repeats the upper.
func isTwoRowHeader(upper, lower, below []string) bool {
	gaps, merges, alone, numbers, names := 0, 0, 0, 0, 0
	for i, over := range upper {
		under := lower[i]
		if !isName(over, below[i]) || !isName(under, below[i]) || strings.Contains(over, ": ") {
			return false
		}
		switch {
		case !HasText(under) || under == over:
			if HasText(over) || i == 0 {
				alone++
			}
			continue
		case over == Spanned:
			merges++
		case over == "" && i > firstFilled(upper):
			gaps++
		}
		names++
		if isNumeric(below[i]) {
			numbers++
		}
	}
	groups := Filled(upper) > 1 || firstFilled(upper) > 0
	switch {
	case !groups || gaps+merges == 0 || !allDifferent(joinHeader([][]string{upper, lower})):
		return false
	case merges > 0:
		return alone > 0 && names <= 2*merges || numbers*2 > names || numbers > 0 && !allDifferent(lower)
	case !allDifferent(lower):
		return numbers > 0
	}
	return numbers*2 >= names && (alone > 0 || upper[0] == "" && Filled(upper) > 1)
}

func allDifferent(names []string) bool {
	seen := make(map[string]bool, len(names))
	for _, name := range names {
		if seen[name] && HasText(name) {
			return false
		}
		seen[name] = true
	}
	return true
}

// isName reports whether cell could be the name of a column that contains value.
func isName(cell, value string) bool {
	return len(cell) <= 200 && (!isNumeric(cell) || isPeriod(cell) && !isPeriod(value))
}

// joinHeader combines the rows of a header into one name for each column. If merged cells are not marked, as in
// CSV, a name also applies to the empty cells to its right that have a name in the next row.
func joinHeader(rows [][]string) []string {
	width := 0
	for _, row := range rows {
		width = max(width, len(row))
	}
	header := make([]string, width)
	for r, row := range rows {
		left, marked := "", slices.Contains(row, Spanned)
		for i := range header {
			cell := cellAt(row, i)
			if i < len(row) && row[i] == Spanned ||
				cell == "" && !marked && r+1 < len(rows) && cellAt(rows[r+1], i) != "" {
				cell = left
			}
			left = cell
			switch {
			case cell == "" || cell == header[i] || strings.HasSuffix(header[i], " "+cell):
			case header[i] == "":
				header[i] = cell
			case len(header[i])+len(cell) > 400 && (i >= len(row) || !HasText(row[i])):
				// A long merged cell is not copied for each of its columns.
			case len(header[i]) > 400 && i > 0 && strings.HasPrefix(header[i-1], header[i][:400]):
				header[i] = cell
			default:
				header[i] += " " + cell
			}
		}
	}
	return header[:len(UsedColumns([][]string{header}))]
}

// continuesHeader reports whether a row next to the header belongs to it: the row has no numbers, and has
// varying words, such as units, above most of the numeric columns.
func continuesHeader(row []string, below [][]string) bool {
	if len(below) == 0 || countOf(row, isNumeric) > countOf(row, isPeriod) {
		return false
	}
	var words []string
	columns := 0
	for i, cell := range row {
		if values := columnOf(below, i); countOf(values, isNumeric)*10 > len(values)*8 {
			columns++
			if HasText(cell) && !isNumeric(cell) && len(cell) < 40 {
				words = append(words, cell)
			}
		}
	}
	if len(words) > 0 && countOf(words, unitCell.MatchString) == Filled(row) {
		return true
	}
	return len(words)*2 > columns && len(slices.Compact(words)) > 1
}

// stackedHeader joins column names that are split over two rows.
func stackedHeader(upper, lower []string) []string {
	names := make([]string, max(len(upper), len(lower)))
	over := ""
	for i := range names {
		if i >= len(upper) || upper[i] != Spanned {
			over = cellAt(upper, i)
		}
		switch under := cellAt(lower, i); {
		case under == "" && i < len(lower) && lower[i] == Spanned:
			names[i] = Spanned
		case under == "" || under == over || under == "-":
			names[i] = over
		case len(over) > 400:
			names[i] = cellAt(upper, i) + " " + under
		default:
			names[i] = over + " " + under
		}
	}
	return names
}
