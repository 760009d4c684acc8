package oracle

import (
	"regexp"
	"slices"
	"strings"
	"unicode"
)

var (
	startsWithDate = regexp.MustCompile(`^(\d\d?[/-]\d\d?\b|\d\d\.\d\d\.|\d{4}-\d\d-\d\d|` +
		`(?i:\d\d?[ -]?` + month + `|` + month + `\.? ?\d\d?\b))`)
	endsWithAmount = regexp.MustCompile(`(^|[^\d.])(\d[\d,]*\.\d\d|\d[\d.]*,\d\d)[-+)]? ?(\p{Sc}|(?i:[CD]R))?$`)
)

const month = `(jan|feb|mar|apr|may|jun|jul|aug|sep|oct|nov|dec)[a-z]*`

// Row is the phrases of a booking, from its date to the last amount on the same line.
type Row []string

func (r Row) String() string { return strings.Join(r, " | ") }

// RowsOf returns the bookings among the words of some pages.
func RowsOf(pages [][]TextBox) (rows []Row) {
	for _, words := range pages {
		for _, line := range linesOf(PhrasesOf(words)) {
			var row Row
			for _, phrase := range line {
				if row != nil || startsWithDate.MatchString(phrase.Text) {
					row = append(row, phrase.Text)
				}
			}

			for len(row) > 0 && !endsWithAmount.MatchString(row[len(row)-1]) {
				row = row[:len(row)-1]
			}
			if len(row) > 1 {
				rows = append(rows, row)
			}
		}
	}
	return rows
}

// linesOf groups the level phrases, and keeps their order.
func linesOf(phrases []TextBox) (lines [][]TextBox) {
	for _, phrase := range phrases {
		at := slices.IndexFunc(lines, func(line []TextBox) bool { return line[0].IsLevelWith(phrase) })
		if at < 0 {
			lines = append(lines, []TextBox{phrase})
		} else {
			lines[at] = append(lines[at], phrase)
		}
	}
	return lines
}

// BrokenRows returns the rows that are not whole in a text. The phrases of a whole row follow each other on one line.
// In a table, the further lines of wrapped cells may come between them.
func BrokenRows(rows []Row, text string) (broken []string) {
	var lines, tableRows []string
	for line := range strings.Lines(text) {
		lines = append(lines, fold(line))
		if strings.Contains(line, " | ") {
			tableRows = append(tableRows, fold(line))
		}
	}
	folded := strings.Join(lines, "\n")

	for _, row := range rows {
		if strings.Contains(folded, fold(row.String())) {
			continue
		}

		// A table row counts once, or whole columns in its cells would pass for all their rows.
		if at := slices.IndexFunc(tableRows, row.isSpreadOver); at >= 0 {
			tableRows[at] = ""
		} else {
			broken = append(broken, row.String())
		}
	}
	return broken
}

// isSpreadOver reports whether a folded line has the words of the row in their order.
func (r Row) isSpreadOver(line string) bool {
	for word := range strings.FieldsSeq(r.String()) {
		var found bool
		if _, line, found = strings.Cut(line, fold(word)); !found {
			return false
		}
	}
	return true
}

// fold reduces a text to its letters and digits, in lower case.
func fold(text string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsLetter(r) || unicode.IsDigit(r) {
			return unicode.ToLower(r)
		}
		return -1
	}, text)
}
