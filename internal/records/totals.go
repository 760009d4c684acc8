package records

import (
	"fmt"
	"slices"

	"granary.dev/granary/internal/pipeline/sheet"
)

// declaredTotals takes the rows that are declared as totals out of a stream of rows.
type declaredTotals struct {
	patterns []sheet.TotalPattern
	matches  []int      // by pattern
	footer   []tableRow // the last rows so far
}

// pass takes a row, and returns one that is certain to be a record, if there is one.
func (d *declaredTotals) pass(r tableRow, f *File) (_ tableRow, isRecord bool) {
	if f.layout.FooterRowCount > 0 {
		if d.footer = append(d.footer, r); len(d.footer) <= f.layout.FooterRowCount {
			return tableRow{}, false
		}
		r, d.footer = d.footer[0], d.footer[1:]
	}

	if d.patterns == nil {
		for _, text := range f.layout.Totals {
			d.patterns = append(d.patterns, sheet.NewTotalPattern(text, f.columns))
			d.matches = append(d.matches, 0)
		}
	}

	at := slices.IndexFunc(d.patterns, func(p sheet.TotalPattern) bool { return p.Matches(r.cells) })
	if at >= 0 {
		d.matches[at]++
	}
	return r, at < 0
}

// report says what was skipped.
func (d *declaredTotals) report(f *File) {
	for i, n := range d.matches {
		f.Note(fmt.Sprintf("rows skipped as the declared total %q: %d", f.layout.Totals[i], n))
	}
	if len(d.footer) > 0 {
		f.Note(fmt.Sprintf("skipping the declared footer, from line %d on", d.footer[0].line))
	}
}
