package textdoc

import (
	"strconv"
	"strings"
	"time"

	"granary.dev/granary/internal/pipeline/parse/core"
)

// recurrenceInWords writes a recurrence rule, such as "every 2 weeks on Monday, 10 times". A rule
// with a part that it does not know stays as it is.
func recurrenceInWords(rule string, formatUntil func(string) string) string {
	parts := map[string]string{}
	for part := range strings.SplitSeq(strings.ToUpper(strings.TrimSuffix(rule, ";")), ";") {
		name, value, _ := strings.Cut(part, "=")
		switch name {
		case "FREQ", "INTERVAL", "BYMONTH", "BYMONTHDAY", "BYDAY", "BYSETPOS", "UNTIL", "COUNT", "WKST":
			parts[name] = value
		default:
			return rule
		}
	}
	unit := map[string]string{"MINUTELY": "minute", "HOURLY": "hour", "DAILY": "day", "WEEKLY": "week", "MONTHLY": "month", "YEARLY": "year"}[parts["FREQ"]]
	if unit == "" {
		return rule
	}
	words := "every " + unit
	if n := parts["INTERVAL"]; n != "" && n != "1" {
		words = "every " + n + " " + unit + "s"
	}
	add := func(before, list, after string, name func(string) string) {
		if list == "" {
			return
		}
		values := strings.Split(list, ",")
		for i, v := range values {
			values[i] = name(v)
		}
		words += before + strings.Join(values, ", ") + after
	}
	add(" in ", parts["BYMONTH"], "", monthName)
	add(" on the ", parts["BYMONTHDAY"], " day", ordinal)
	if parts["BYSETPOS"] == "" {
		add(" on ", parts["BYDAY"], "", weekdayName)
	} else {
		add(" on the ", parts["BYSETPOS"], "", ordinal)
		add(" of ", parts["BYDAY"], "", weekdayName)
	}
	add(", until ", parts["UNTIL"], "", formatUntil)
	add(", ", parts["COUNT"], " times", strings.TrimSpace)
	return words
}

func monthName(number string) string {
	if n, err := strconv.Atoi(number); err == nil && n >= 1 && n <= 12 {
		return time.Month(n).String()
	}
	return number
}

// weekdayName reads "MO", or "-1MO" for the last Monday.
func weekdayName(code string) string {
	for day := range time.Weekday(7) {
		position, found := strings.CutSuffix(code, strings.ToUpper(day.String()[:2]))
		if found && position != "" {
			return "the " + ordinal(position) + " " + day.String()
		}
		if found {
			return day.String()
		}
	}
	return code
}

// ordinal writes a position, which counts from the end if it is negative.
func ordinal(number string) string {
	n, err := strconv.ParseInt(number, 10, 16)
	switch {
	case err != nil:
		return number
	case n == -1:
		return "last"
	case n < 0:
		return ordinal(number[1:]) + " to last"
	}
	return core.EnglishOrdinal(int(n))
}
