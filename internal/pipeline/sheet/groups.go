package sheet

import (
	"slices"

	"granary.dev/granary/internal/pipeline/parse/core"
)

// Grouping says whether a column names each group of rows only in its first row, as pivot tables do.
type Grouping uint8

// The groupings.
const (
	NotGrouped      Grouping = iota
	ProbablyGrouped          // or it is optional
	Grouped                  // a total ends each group
)

// findGroups returns the grouping of each column. If the columns are in their order, groups are in the first ones.
func (f *finder) findGroups(width int, isOrdered bool) []Grouping {
	groupings := make([]Grouping, width)
	outer := -1
	for column := range width {
		if !slices.ContainsFunc(f.rows, func(r core.Row) bool { return TextAt(r.Cells, column) != "" }) {
			continue
		}

		switch g := f.groupingOf(column, outer); {
		case isOrdered && (g == NotGrouped || column == width-1):
			return groupings
		case isOrdered:
			groupings[column], outer = g, column
		case g == Grouped:
			groupings[column] = g
		}
	}
	return groupings
}

// groupingOf looks at one column. outer is the column whose groups contain its groups, or -1.
func (f *finder) groupingOf(column, outer int) Grouping {
	// Fewer empty cells than one in so many are more likely missing values.
	const emptyShare = 4

	var groups, afterTotal, empty int
	seen := make(map[string]bool)
	for row, r := range f.rows {
		if f.verdicts[row] == isTotal {
			continue
		}
		if outer >= 0 && TextAt(r.Cells, outer) != "" {
			clear(seen)
		}

		name := CellOf(r.Cell(column))
		switch {
		case name.Text == "" && groups > 0:
			empty++
		case name.Text == "", seen[name.Text], name.isNumber() && !year.MatchString(name.Text):
			return NotGrouped
		default:
			seen[name.Text] = true
			groups++
			if row > 0 && f.verdicts[row-1] == isTotal {
				afterTotal++
			}
		}
	}

	switch {
	case groups < 2 || empty == 0:
		return NotGrouped
	case afterTotal >= groups-1:
		return Grouped
	case empty > 1 && emptyShare*empty >= groups+empty:
		return ProbablyGrouped
	}
	return NotGrouped
}

// FillDown returns the n cells of a column, each empty one replaced with the name above it.
func FillDown(cells []Cell, n int) []Cell {
	filled := make([]Cell, n)
	copy(filled, cells)
	for i := 1; i < n; i++ {
		if filled[i].Text == "" {
			filled[i] = filled[i-1]
		}
	}
	return filled
}
