package tablequery

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"granary.dev/granary/internal/domain/settings"
	"granary.dev/granary/internal/pipeline/sheet"
)

// addMisfit warns of something declared that a file lacks. A new declaration is rejected for it.
func (db *database) addMisfit(to *notes, format string, args ...any) {
	to.warnf(format, args...)
	db.misfits = append(db.misfits, fmt.Sprintf(format, args...))
}

// checkLayout compares a declaration with the tables of its sheet, which a new version may have changed.
func (db *database) checkLayout(layout settings.TableLayout, found []*sheet.Table, added []*table) {
	first := added[0]
	if layout.HeaderRow > 0 && found[0].Header == nil {
		db.addMisfit(&first.notes, "Row %d of %s is declared as the header, but is empty.",
			layout.HeaderRow, Quote(first.name))
	}

	hasRows := func(s *sheet.Table) bool { return len(s.Rows) > 0 }
	if layout.FooterRowCount > 0 && !slices.ContainsFunc(found, hasRows) {
		db.addMisfit(&first.notes, "%s has no data above the declared footer of %s.",
			Quote(first.name), plural(layout.FooterRowCount, "row"))
	}

	for _, name := range slices.Sorted(maps.Keys(layout.Types)) {
		if !slices.ContainsFunc(added, func(t *table) bool { return t.taken[strings.ToLower(name)] }) {
			db.addMisfit(&first.notes, "%s has no column %s, whose type is declared.", Quote(first.name), Quote(name))
		}
	}

	for _, text := range layout.Totals {
		if !slices.ContainsFunc(found, func(s *sheet.Table) bool { return !slices.Contains(s.UnusedTotals, text) }) {
			db.addMisfit(
				&first.notes,
				"No row of %s matches the declared total %s.",
				Quote(first.name),
				quoteText(text),
			)
		}
	}
}
