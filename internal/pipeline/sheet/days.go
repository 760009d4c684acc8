package sheet

import (
	"slices"

	"granary.dev/granary/internal/lazyregexp"
	"granary.dev/granary/internal/pipeline/celltext"
	"granary.dev/granary/internal/pipeline/parse/core"
)

// monthName matches the months of English, German, French and Spanish, and their abbreviations.
const monthName = `(?:jan(?:uary?|v|vier)?|f[eé][bv](?:r|ruary?|rier|rero)?|m[aä]r(?:ch|z|s|zo)?|a[pvb]r(?:il)?|` +
	`ma[iy]o?|jui?n(?:e|io?)?|jui?l(?:y|io?|let)?|aug(?:ust)?|sept?(?:ember|i?embre)?|o[ck]t(?:ober|[ou]bre)?|` +
	`nov(?:ember|i?embre)?|d[eéi][cz](?:ember|i?embre)?|ene(?:ro)?|ago(?:sto)?|août)\.?`

var looseDay = lazyregexp.New(`(?i)^(?:` +
	`\d\d?\.?[ -]?` + monthName + `(?:[ -]?\d{1,4})?|` + // 3 Jan, 3. März 2026
	monthName + ` \d\d?(?:,? \d{4})?|` + // Jan 3
	`\d\d\.\d\d\.|[0-3]\d/[0-3]\d|` + // 03.01., 01/03
	`(?:\d{4}年)?\d\d?月\d\d?日|` +
	`(?:19|20)\d\d(?:0[1-9]|1[0-2])[0-3]\d(?:\d{6}(?:\[.*)?)?` + // 20260103, and a timestamp of OFX
	`)$`)

// isDay reports whether a text names a day. That makes its row a booking, even if it cannot be read as a date.
func isDay(text string) bool { return celltext.IsDate(text) || looseDay.MatchString(text) }

// dayColumn returns the first column with a day if the row also has a number, and otherwise -1.
func dayColumn(row []string) int {
	if !slices.ContainsFunc(row, func(text string) bool { return isNumberText(text) && !isDay(text) }) {
		return -1
	}
	return slices.IndexFunc(row, isDay)
}

// IsDatedAmount reports whether a row has a day and a number, as a booking does.
func IsDatedAmount(row []string) bool { return dayColumn(row) >= 0 }

// isDatedLikeNextRow reports whether a row has a number, and a day where the next row, if any, has one.
func isDatedLikeNextRow(texts [][]string, at int) bool {
	column := dayColumn(texts[at])
	return column >= 0 && (at+1 == len(texts) || isDay(TextAt(texts[at+1], column)))
}

// isLastBooking reports whether a row has a day and an amount, and only a footer below it: a few shorter rows. A day
// that names a column would have numbers below it.
func isLastBooking(texts [][]string, at int) bool {
	const maxFooterRows = 2

	row, footer := texts[at], texts[at+1:]
	column := dayColumn(row)
	isAmount := func(text string) bool { return isNumberText(text) && !isPeriod(text) }
	if column < 0 || len(footer) > maxFooterRows || !slices.ContainsFunc(row, isAmount) {
		return false
	}

	return !slices.ContainsFunc(footer, func(below []string) bool {
		return core.Filled(below) >= core.Filled(row) || isNumberText(TextAt(below, column)) || IsDatedAmount(below)
	})
}

// MayContinueIn reports whether the next table has bookings in the same columns, so that its header may be a booking
// without figures.
func (t *Table) MayContinueIn(next *Table) bool {
	if t.Width != next.Width || len(t.Rows) == 0 || len(next.Rows) == 0 {
		return false
	}
	return isDatedLikeNextRow([][]string{shownTexts(t.Rows[len(t.Rows)-1]), shownTexts(next.Rows[0])}, 0)
}
