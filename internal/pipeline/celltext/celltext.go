// Package celltext reads numbers, prices and dates in the notations that people write them in tables.
//
// A notation reads one text. Package sheet decides which notation a column has.
package celltext

import (
	"slices"
	"strings"
	"time"

	"granary.dev/granary/internal/lazyregexp"
)

// NumberNotation reads one way of writing numbers, and returns the number as [strconv.ParseFloat] accepts it.
type NumberNotation func(text string) (plain string, ok bool)

// The notations of numbers. Leading zeros and plus signs belong to codes and telephone numbers.
var (
	// PointNumber also has the groups of India, as in 12,34,567.
	PointNumber = numberNotation(
		`^[-−]?(0|[1-9]\d*|[1-9]\d{0,2}(,\d{3})+|[1-9]\d?(,\d\d)+,\d{3})(\.\d+)?([eE][-+]\d+)?$`, ",", "")
	// CommaNumber has at most three groups of digits, because four may be an IP address.
	CommaNumber = numberNotation(`^[-−]?(0|[1-9]\d*|[1-9]\d{0,2}([.\x{a0}\x{202f}]\d{3}){1,2})(,\d+)?$`,
		".", "", "\u00a0", "", "\u202f", "", ",", ".")
)

func numberNotation(pattern string, replacements ...string) NumberNotation {
	form := lazyregexp.New(pattern)
	plain := strings.NewReplacer(append(replacements, "−", "-")...)

	return func(text string) (string, bool) {
		if !form.MatchString(text) {
			return "", false
		}
		return plain.Replace(text), true
	}
}

// DateNotation reads one way of writing days with an optional time, which is in UTC unless it has an offset.
type DateNotation func(text string) (t time.Time, ok bool)

// The notations of dates. In the first two, the order of day, month and year is evident.
var (
	isoDate    = dateNotation(`^\d{4}[-/.]\d`, "2006-1-2", "2006/1/2", "2006.1.2")
	namedMonth = dateNotation(`^.{5,13}[ -]\d{4}|^\d\d?[-/ ]\pL{3}[-/ ]\d`,
		"2 Jan 2006", "2-Jan-2006", "2 January 2006", "Jan 2, 2006", "January 2, 2006", "Mon, 2 Jan 2006",
		"2/Jan/06", "2-Jan-06", "2 Jan 06", "2/Jan/2006")
	// With points, a short date needs leading zeros, so that version numbers stay text.
	dayFirst   = dateNotation(`^\d\d?[-/.]\d`, "2/1/2006", "2.1.2006", "2-1-2006", "2/1/06", "02.01.06", "2-1-06")
	monthFirst = dateNotation(`^\d\d?[-/]\d`, "1/2/2006", "1-2-2006", "1/2/06", "1-2-06")
	yearFirst  = dateNotation(`^\d\d[-/]\d`, "06/01/02", "06-01-02")
)

// DateOrder is one reading of dates such as 01/02/03.
type DateOrder struct {
	Name     string
	notation DateNotation
}

// DateOrders are all readings.
var DateOrders = []DateOrder{{"dmy", dayFirst}, {"mdy", monthFirst}, {"ymd", yearFirst}}

// Read reads a date in this order, or one whose order is evident. The result is in UTC.
func (o DateOrder) Read(text string) (time.Time, bool) {
	const minBytes, maxBytes = 6, 64
	if len(text) < minBytes || len(text) > maxBytes || !strings.ContainsFunc(text, isDigit) {
		return time.Time{}, false
	}

	text = strings.TrimSuffix(strings.Join(strings.Fields(WithoutFootnote(text)), " "), ".")
	for _, notation := range [...]DateNotation{isoDate, o.notation, namedMonth} {
		if t, ok := notation(text); ok {
			return t.UTC(), true
		}
	}
	return time.Time{}, false
}

// IsDate reports whether a text is a date in any order.
func IsDate(text string) bool {
	return slices.ContainsFunc(DateOrders, func(o DateOrder) bool {
		_, ok := o.Read(text)
		return ok
	})
}

// clocks are the layouts of a time of day after a date.
var clocks = []string{
	"T15:04:05Z07:00", " 15:04:05", "T15:04:05", " 15:04", "T15:04", " 15:04:05Z07:00", " 15:04:05Z07",
	" 15:04:05Z0700", "T15:04:05Z0700", "T15:04Z07:00", " 15:04:05 Z0700", " 15:04:05 UTC", " 15:04:05 GMT",
	" 3:04:05 PM", " 3:04 PM",
}

func dateNotation(pattern string, days ...string) DateNotation {
	form := lazyregexp.New(pattern)

	var withClock []string
	for _, day := range days {
		for _, clock := range clocks {
			withClock = append(withClock, day+clock)
		}
	}

	return func(text string) (time.Time, bool) {
		if !form.MatchString(text) {
			return time.Time{}, false
		}

		layouts := days
		if strings.Contains(text, ":") {
			layouts = withClock
		}
		for _, layout := range layouts {
			if t, err := time.Parse(layout, text); err == nil && t.Year() > 1 {
				return t, true
			}
		}
		return time.Time{}, false
	}
}

var placeholders = []string{"-", "na", "n/a", "#n/a", "nan", "null", "none", `\n`, "#div/0!", "#value!", "#ref!"}

// IsPlaceholder reports whether a text stands for a missing number or date.
func IsPlaceholder(text string) bool {
	return slices.ContainsFunc(placeholders, func(p string) bool { return strings.EqualFold(p, text) })
}

// IsMissing reports whether a text stands for no number or date, as "n/a" and the "$ -" of accounts do. A formula's
// error does not: it hides a value.
func IsMissing(text string) bool {
	if strings.Trim(text, "-–—−?. $€£") == "" {
		return text == "" || strings.ContainsAny(text, "-–—−?.")
	}
	isRule := len(text) > 2 && strings.Trim(text, "=_") == ""
	return isRule || IsPlaceholder(text) && !strings.HasSuffix(text, "!")
}
