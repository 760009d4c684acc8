package kb

import (
	"strconv"
	"strings"
	"time"
)

// DateInName returns the latest date in a file name or title, such as 2025, 2025-03-14, 20250314,
// 14.03.2025, "March 2025" or "Q1 2025". A period counts as its first day. It returns zero if there is none.
// It runs for every hit of a search, for which a regular expression is too slow.
func DateInName(name string) (latest time.Time) {
	for i := 0; i < len(name); i++ {
		digits := leadingRun(name[i:], isASCIIDigit)
		if (len(digits) == 4 || len(digits) == 8) && (digits[:2] == "19" || digits[:2] == "20") {
			if t := dateAround(name[:i], digits, name[i+len(digits):]); t.After(latest) {
				latest = t
			}
		}
		i += len(digits)
	}
	return latest
}

// dateAround reads the date whose year starts digits. It returns zero if they are part of a code.
func dateAround(before, digits, after string) time.Time {
	prefix, suffix := trailingRun(before, isASCIILetter), leadingRun(after, isASCIILetter)
	if prefix != "" && !strings.EqualFold(prefix, "fy") && monthNamed(prefix) == 0 ||
		suffix != "" && !strings.EqualFold(suffix, "q") && !strings.EqualFold(suffix, "t") {
		return time.Time{}
	}
	year := numberOf(digits[:4])
	month, day := monthAndDayAfter(after)
	if len(digits) == 8 {
		month, day = numberOf(digits[4:6]), numberOf(digits[6:])
	} else if month == 0 {
		month, day = monthAndDayBefore(before)
	}
	t := time.Date(year, time.Month(month), day, 0, 0, 0, 0, time.UTC)
	switch {
	case int(t.Month()) == month && t.Day() == day:
		return t
	case len(digits) == 8:
		return time.Time{}
	}
	return time.Date(year, time.January, 1, 0, 0, 0, 0, time.UTC)
}

// monthAndDayAfter reads "-03-14", "-03" or "-Q1". The month is 0 if there is none.
func monthAndDayAfter(s string) (month, day int) {
	if q := strings.TrimLeft(s, "-_ "); len(q) > 1 && q[0]|' ' == 'q' {
		return 3*numberOf(leadingRun(q[1:], isASCIIDigit)) - 2, 1
	}
	next := func() int {
		if len(s) < 3 || !strings.ContainsAny(s[:1], "-_./") || len(leadingRun(s[1:], isASCIIDigit)) != 2 {
			return 0
		}
		n := numberOf(s[1:3])
		s = s[3:]
		return n
	}
	month = next()
	return month, max(1, next())
}

// monthAndDayBefore reads "14.03.", "14 March", "March 14,", "March" or "Q1". The month is 0 if there is none.
func monthAndDayBefore(s string) (month, day int) {
	previous := func(in func(byte) bool) string {
		s = strings.TrimRight(s, "-_., ")
		run := trailingRun(s, in)
		s = s[:len(s)-len(run)]
		return run
	}
	n := numberOf(previous(isASCIIDigit))
	if strings.HasSuffix(s, ".") && trailingRun(s[:len(s)-1], isASCIIDigit) != "" {
		return n, numberOf(previous(isASCIIDigit))
	}
	word := previous(isASCIILetter)
	if strings.EqualFold(word, "q") {
		return 3*n - 2, 1
	}
	if n == 0 {
		n = numberOf(previous(isASCIIDigit))
	}
	if n < 1 || n > 31 {
		n = 1
	}
	return monthNamed(word), n
}

// monthNamed returns the number of an English month name or its abbreviation, or 0.
func monthNamed(word string) int {
	for m := time.January; m <= time.December && len(word) >= 3; m++ {
		if name := m.String(); len(word) <= len(name) && strings.EqualFold(word, name[:len(word)]) {
			return int(m)
		}
	}
	return 0
}

// numberOf converts up to four digits, and returns 0 for anything else.
func numberOf(digits string) int {
	if digits == "" || len(digits) > 4 {
		return 0
	}
	n, _ := strconv.Atoi(digits)
	return n
}

func isASCIIDigit(c byte) bool { return c >= '0' && c <= '9' }

func isASCIILetter(c byte) bool { return c|' ' >= 'a' && c|' ' <= 'z' }

func leadingRun(s string, in func(byte) bool) string {
	n := 0
	for n < len(s) && in(s[n]) {
		n++
	}
	return s[:n]
}

func trailingRun(s string, in func(byte) bool) string {
	n := len(s)
	for n > 0 && in(s[n-1]) {
		n--
	}
	return s[n:]
}
