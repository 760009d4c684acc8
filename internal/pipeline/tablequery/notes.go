package tablequery

import (
	"fmt"
	"slices"

	"granary.dev/granary/internal/clip"
	"granary.dev/granary/internal/pipeline/celltext"
	"granary.dev/granary/internal/pipeline/sheet"
)

const (
	maxNotes     = 20
	maxNoteBytes = 2000
)

// notes say what was skipped or guessed.
type notes struct {
	warnings []string // the result may be wrong
	remarks  []string
}

func (n *notes) add(isWarning bool, text string) {
	if isWarning {
		n.warnings = append(n.warnings, text)
	} else {
		n.remarks = append(n.remarks, text)
	}
}

func (n *notes) notef(format string, args ...any) { n.add(false, fmt.Sprintf(format, args...)) }
func (n *notes) warnf(format string, args ...any) { n.add(true, fmt.Sprintf(format, args...)) }

func (n *notes) addAll(other notes) {
	n.warnings = append(n.warnings, other.warnings...)
	n.remarks = append(n.remarks, other.remarks...)
}

// writeTo puts the notes into a response. The warnings go first, so that a limit drops them last.
func (n *notes) writeTo(out *Response) {
	out.Notes = boundNotes(slices.Concat(n.warnings, n.remarks))
	out.Warnings = boundNotes(slices.Clone(n.warnings))
}

// boundNotes limits the number and the size of notes.
func boundNotes(notes []string) []string {
	notes = slices.Compact(notes)
	if more := len(notes) - maxNotes; more > 0 {
		notes = append(notes[:maxNotes], fmt.Sprintf("%d more notes are not shown.", more))
	}
	for i, note := range notes {
		notes[i] = clip.Bytes(note, maxNoteBytes)
	}
	return notes
}

// notesOn returns the notes on a table of which some columns are read. isAdded says which of them are summed up.
func (t *table) notesOn(columns []*typedColumn, isAdded func(column string) bool) (out notes) {
	out.addAll(t.notes)

	for _, c := range columns {
		out.addAll(c.notes)
		if isAdded(c.name) {
			t.warnOfSum(c, &out)
		}
	}
	return out
}

// warnOfSum adds a warning if the table's own totals do not support the sum of a column.
func (t *table) warnOfSum(c *typedColumn, out *notes) {
	place := ""
	if c.check.Row > 0 {
		place = fmt.Sprintf(" in row %d", c.check.Row)
	}
	sum, stated := celltext.FormatNumber(c.check.Sum), celltext.FormatNumber(c.check.Stated)
	namesSections := slices.ContainsFunc(t.columns, func(c *column) bool { return c.grouping == sheet.Grouped })

	switch {
	case c.check.Outcome == sheet.Contradicted:
		out.warnf("All rows of %s in %s add up to %s, but the table's own total%s is %s.",
			Quote(c.name), Quote(t.name), sum, place, stated)
	case c.check.Outcome == sheet.InSections && !namesSections:
		out.warnf("%s has several totals of %s, such as %s%s, and no grand total. Its sections may be unrelated.",
			Quote(t.name), Quote(c.name), stated, place)
	}
}
