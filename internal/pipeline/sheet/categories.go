package sheet

import (
	"math"
	"slices"
)

// Totals need not be next to their parts. Statistics list "Both sexes" beside "Men" and "Women" for each year, and
// sort "World" among the countries.

const (
	maxCategories = 1000
	// maxLevels is how often a table may contain its total: once in countries, once in continents and so on.
	maxLevels = 4
)

// findCategories finds the values of a column whose rows sum up those with the other values.
func (f *finder) findCategories() {
	rows := f.dataRows()
	for _, column := range f.names {
		groups := f.groupBy(column, rows)
		nameOf := func(group int) string { return TextAt(f.rows[groups[group][0]].Cells, column) }
		if f.findTotalGroup(groups, nameOf) >= 0 {
			rows = f.dataRows()
		}
	}
}

// findTotalGroup marks the group of rows that sums up the others, and returns its position or -1.
func (f *finder) findTotalGroup(groups [][]int, nameOf func(group int) string) int {
	if len(groups) < 3 {
		return -1
	}

	sums := make([][]float64, len(f.amounts))
	for i, a := range f.amounts {
		for _, group := range groups {
			sums[i] = append(sums[i], a.sum(group))
		}
	}

	for _, largest := range largestOf(sums) {
		if f.tryCategory(nameOf(largest), groups, sums, largest) {
			return largest
		}
	}
	return -1
}

func (f *finder) tryCategory(name string, groups [][]int, sums [][]float64, candidate int) bool {
	own := groups[candidate]
	l := min(labelOfText(name), labelHint)

	// Assets also equal the sum of liabilities and equity, but those have rows of their own kinds.
	alike := count(groups, func(g []int) bool { return len(g) == len(own) })
	if len(own) < 2 || alike < 3 && l == labelOther {
		return false
	}

	v := f.judgeAmongAll(sums, candidate, l, len(own)*len(groups))
	if v == isData || f.namesBooking(own[0]) || !f.sharesKeys(groups, candidate) {
		return false
	}

	if v == isSum && labelOfText(name).namesSum() { // the name may be a heading, which the rows do not have
		v = isTotal
	}
	for _, row := range own {
		f.verdicts[row] = max(f.verdicts[row], v)
	}
	if v == isTotal {
		f.categorySums = make([]float64, len(sums))
		for i := range sums {
			f.categorySums[i] = sums[i][candidate]
		}
	}
	return v >= isSum
}

// sharesKeys reports whether some column, such as the year, tells the rows of a category apart, and has the same
// values in other categories. Otherwise they are the totals of sections.
func (f *finder) sharesKeys(groups [][]int, candidate int) bool {
	others := slices.Concat(slices.Concat(groups[:candidate], groups[candidate+1:])...)
	for column := range f.rows[groups[candidate][0]].Cells {
		keys := make(map[string]bool)
		for _, row := range groups[candidate] {
			keys[TextAt(f.rows[row].Cells, column)] = true
		}

		lacksKey := func(row int) bool { return !keys[TextAt(f.rows[row].Cells, column)] }
		if len(keys) > 1 && !keys[""] && !slices.ContainsFunc(others, lacksKey) {
			return true
		}
	}
	return false
}

// groupBy returns the rows that have each value of a column, or nil if a row lacks one or there are too many.
func (f *finder) groupBy(column int, rows []int) (groups [][]int) {
	positions := make(map[string]int)
	for _, row := range rows {
		value := TextAt(f.rows[row].Cells, column)
		if value == "" || len(groups) > maxCategories {
			return nil
		}

		at, isKnown := positions[value]
		if !isKnown {
			at = len(groups)
			positions[value] = at
			groups = append(groups, nil)
		}
		groups[at] = append(groups[at], row)
	}
	return groups
}

// findTotalOfAll finds a row anywhere in the table that sums up all others.
func (f *finder) findTotalOfAll() {
	rows := f.dataRows()
	if len(rows) < 3 {
		return
	}

	values := make([][]float64, len(f.amounts))
	for i, a := range f.amounts {
		values[i] = make([]float64, len(rows))
		for at, row := range rows {
			values[i][at] = a.values[row]
		}
	}

	for _, largest := range largestOf(values) {
		row := rows[largest]
		if f.isBooking(row, evidence{}) {
			continue
		}

		f.verdicts[row] = max(f.verdicts[row], f.judgeAmongAll(values, largest, f.labels[row], len(rows)))
		if f.verdicts[row] == isSum {
			f.totals = append(f.totals, total{row: row, to: len(f.rows) - 1})
			return
		}
	}
}

// largestOf returns the positions that have the largest number of some column.
func largestOf(columns [][]float64) (positions []int) {
	for _, values := range columns {
		if at := slices.Index(values, slices.Max(values)); at >= 0 && !slices.Contains(positions, at) {
			positions = append(positions, at)
		}
	}
	return positions
}

// judgeAmongAll decides whether the numbers at one position of some columns sum up all others. The columns are
// those of the amounts, and come from n rows.
func (f *finder) judgeAmongAll(columns [][]float64, candidate int, l label, n int) (best verdict) {
	// Statistics suppress small numbers and round the others, so a total may only come close.
	const nearError, minNearColumns, minNearParts = 0.01, 3, 4

	var byLevels [maxLevels]evidence
	amounts, near := 0, 0
	for i, values := range columns {
		x := values[candidate]
		if x == 0 {
			continue
		}
		amounts++

		others := slices.Concat(values[:candidate], values[candidate+1:])
		if x <= slices.Max(others) {
			continue
		}
		sum := 0.0
		for _, other := range others {
			sum += other
		}

		levels := math.Round(sum / x)
		if levels >= 1 && levels <= maxLevels && f.amounts[i].addsUp(levels*x, sum, n) {
			byLevels[int(levels)-1].add(levels*x, slices.Values(others))
		}
		if math.Abs(sum-x) <= nearError*x && len(others) >= minNearParts {
			near++
		}
	}

	for i, e := range byLevels {
		e.amounts = amounts
		best = max(best, e.judge(l, 2<<(2*i), i == 0)) // each further level is much rarer
	}
	if near >= minNearColumns && 2*near > amounts {
		return max(best, isDoubtful)
	}
	return best
}
