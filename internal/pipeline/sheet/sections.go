package sheet

import (
	"slices"

	"granary.dev/granary/internal/pipeline/parse/core"
)

// Statistics often repeat the same rows, such as years, under a heading for each industry or state. The headings are
// then categories without a column, and one of them may stand for all others.

// Section is a heading, which applies to the rows up to the next one.
type Section struct {
	Name     string
	FirstRow int // the number of the heading's row
}

// SectionOf returns the heading above a row, or "".
func (t *Table) SectionOf(r core.Row) string {
	next, _ := slices.BinarySearchFunc(t.Sections, r.Number+1, func(s Section, n int) int { return s.FirstRow - n })
	if next == 0 {
		return ""
	}
	return t.Sections[next-1].Name
}

// findSections returns the sections of a table that repeats its rows, and finds the one that sums up the others.
func (f *finder) findSections() []Section {
	sections, groups := f.groupByHeading()
	if len(groups) < 2 || len(groups) > maxCategories || !f.repeatsRowNames(groups) {
		return nil
	}

	if f.findTotalGroup(groups, func(group int) string { return sections[group].Name }) >= 0 {
		return sections
	}

	// The parts of a total may be incomplete, so that only its heading gives it away.
	for i, s := range sections {
		if l := labelOfText(s.Name); l >= labelHint && l <= labelTotal {
			for _, row := range groups[i] {
				f.verdicts[row] = isDoubtful
			}
		}
	}
	return sections
}

// groupByHeading returns the headings that have rows with numbers, and those rows without their totals.
func (f *finder) groupByHeading() (sections []Section, groups [][]int) {
	var heading *Section // has no rows yet
	var present []int
	for _, row := range f.dataRows() {
		if present = f.amountsOf(row, present[:0]); len(present) == 0 {
			if r := f.rows[row]; isTitle(r) {
				heading = &Section{Name: TextAt(r.Cells, slices.IndexFunc(r.Cells, core.HasText)), FirstRow: r.Number}
			}
			continue
		}

		if heading != nil {
			sections, groups = append(sections, *heading), append(groups, nil)
			heading = nil
		}
		if last := len(groups) - 1; last >= 0 {
			groups[last] = append(groups[last], row)
		}
	}
	return sections, groups
}

// repeatsRowNames reports whether most rows after the first group begin like a row of an earlier group.
func (f *finder) repeatsRowNames(groups [][]int) bool {
	firstGroup := make(map[string]int)
	rows, repeated := -len(groups[0]), 0
	for i, group := range groups {
		rows += len(group)
		for _, row := range group {
			cells := f.rows[row].Cells
			name := TextAt(cells, slices.IndexFunc(cells, core.HasText))
			if first, isKnown := firstGroup[name]; !isKnown {
				firstGroup[name] = i
			} else if first < i {
				repeated++
			}
		}
	}
	return 2*repeated > rows
}
