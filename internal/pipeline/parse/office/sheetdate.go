package office

import (
	"fmt"
	"math"
	"strings"
	"time"
)

const (
	dayMillis = 24 * 60 * 60 * 1000
	lastDay   = 2_958_466 // the serial number of 1 January 10000
)

// formatTime formats a serial date in ISO 8601, with the precision of the section's format. It ignores the
// format's order of day and month, which would be ambiguous. It returns "" if days is not a valid date.
func (s *formatSection) formatTime(days float64, date1904 bool) string {
	has := func(letters string) bool { return strings.ContainsAny(s.dateLetters, letters) }
	clock := has("hsH")
	if math.Abs(days) >= lastDay {
		return ""
	}
	millis := int64(math.Round(math.Abs(days) * dayMillis))
	if s.count("0") == 0 {
		millis = (millis + 500) / 1000 * 1000
	}
	switch {
	case days < 0 && clock && !has("yd"):
		return "-" + s.formatClock(millis)
	case days < 0 && (!clock && days != math.Trunc(days) || days < -690_000):
		return ""
	case has("H"):
		return s.formatClock(millis)
	case clock && !has("yd"), days > 0 && days < 1 && !date1904:
		return s.formatClock(millis % dayMillis)
	case days == 0 && !date1904:
		return ""
	case days < 0: // as LibreOffice writes the days before 1900
		millis = -millis
	}
	first := time.Date(1899, time.December, 30, 0, 0, 0, 0, time.UTC)
	if date1904 {
		first = time.Date(1904, time.January, 1, 0, 0, 0, 0, time.UTC)
	} else if days > 0 && days < 60 {
		first = first.AddDate(0, 0, 1) // Excel counts a 29 February 1900
	}
	at := time.UnixMilli(first.UnixMilli() + millis).UTC()
	if clock {
		return at.Format(time.DateOnly) + " " + s.formatClock((millis%dayMillis+dayMillis)%dayMillis)
	}
	return at.Format(dateLayout(s.dateLetters))
}

// dateLayout returns the layout of package time for the letters of a date format without a time of day.
func dateLayout(letters string) string {
	y, m, d := strings.Count(letters, "y"), strings.Count(letters, "m"), strings.Count(letters, "d")
	switch {
	case d > 2 && m+y == 0:
		return "Monday"
	case d > 0:
		return time.DateOnly
	case m == 0:
		return "2006"
	case m > 2 && y == 0:
		return "January"
	}
	return "2006-01"
}

func (s *formatSection) formatClock(millis int64) string {
	text := fmt.Sprintf("%02d:%02d", millis/3_600_000, millis/60_000%60)
	if strings.Contains(s.dateLetters, "s") || strings.Contains(s.dateLetters, "Hm") {
		text += fmt.Sprintf(":%02d", millis/1000%60)
	}
	if millis%1000 > 0 {
		text += strings.TrimRight(fmt.Sprintf(".%03d", millis%1000), "0")
	}
	return text
}

// isoCell shortens an ISO 8601 timestamp to what the user typed: a date without midnight, or a time without the
// epoch's date.
func isoCell(value string) string {
	day, clock, _ := strings.Cut(strings.TrimSuffix(strings.TrimSpace(value), "Z"), "T")
	if strings.Contains(clock, ".") {
		clock = strings.TrimSuffix(strings.TrimRight(clock, "0"), ".")
	}
	switch {
	case clock == "" || clock == "00:00:00":
		return day
	case day == "" || day == "1899-12-31" || day == "1899-12-30":
		return clock
	}
	return day + " " + clock
}
