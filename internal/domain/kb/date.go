package kb

import (
	"regexp"
	"strconv"
	"strings"
	"time"
)

// OwnDate returns the date of a document whose content has these properties, or zero if it has none.
// A date in the name precedes the properties, which often tell only when the file was last saved.
func (d *Document) OwnDate(c *Content) time.Time {
	if !d.Date.IsZero() {
		return d.Date
	}
	if t := d.dateIn(d.Name); !t.IsZero() {
		return t
	}
	if !c.Date.IsZero() {
		return c.Date
	}
	if t := d.dateIn(c.Title); !t.IsZero() || d.Source.LastModified == "" {
		return t
	}
	t, _ := time.Parse(time.RFC1123, d.Source.LastModified)
	return t.UTC()
}

// dateIn is [DateInName], except that a year long after the document was added is just a number.
func (d *Document) dateIn(name string) time.Time {
	if t := DateInName(name); t.Year() <= max(d.Created.Year(), d.VersionAt.Year())+1 {
		return t
	}
	return time.Time{}
}

// MetadataDate returns the date in a metadata value: an RFC 3339 time, a day, a month or a year. It
// returns zero for any other value.
func (d *Document) MetadataDate(key string) time.Time {
	if text := d.Metadata[key]; text != "" {
		for _, layout := range [...]string{time.RFC3339, time.DateOnly, time.DateTime, "2006-01-02T15:04:05", "2006-01", "2006"} {
			if t, err := time.Parse(layout, text); err == nil && checkDate(key, t) == nil {
				return t.UTC()
			}
		}
	}
	return time.Time{}
}

const monthNames = "january|february|march|april|may|june|july|august|september|october|november|december|" +
	"jan|feb|mar|apr|jun|jul|aug|sept|sep|oct|nov|dec"

// datePattern matches a year with what may belong to it: a day and a month before it, or a quarter, a
// month and a day after it.
var datePattern = regexp.MustCompile(`(?:(?:^|[^a-z0-9])(?:(?P<d>\d\d?)\.(?P<m>\d\d?)\.|q(?P<q>[1-4])[-_ ]?|` +
	`(?:(?P<d>\d\d?)[-_ .]+)?(?P<m>` + monthNames + `)[-_ .]*(?:(?P<d>\d\d?)[-_ ,]+)?)|^|[^a-z0-9]|fy)` +
	`(?P<y>(?:19|20)\d\d)` +
	`(?:(?P<m>[01]\d)(?P<d>[0-3]\d)(?:t\d+z?)?|[-_./](?P<m>[01]\d)(?:[-_./](?P<d>[0-3]\d)(?:t\d+z?)?)?|[-_ ]?q(?P<q>[1-4]))?(?:$|[^a-z0-9])`)

// DateInName returns the latest date in a file name or title, such as 2025, 2025-03-14, 20250314,
// 14.03.2025, "March 2025" or "Q1 2025". A period counts as its first day. It returns zero if there is none.
func DateInName(name string) (latest time.Time) {
	if !containsYear(name) { // the pattern is too slow for every hit
		return latest
	}
	for rest := strings.ToLower(name); ; {
		match := datePattern.FindStringSubmatchIndex(rest)
		if match == nil {
			return latest
		}
		t, end := dateOfMatch(rest, match)
		if rest = rest[end:]; t.After(latest) {
			latest = t
		}
	}
}

// containsYear reports whether a run of digits starts like a year, and is as long as a year or a day.
func containsYear(s string) bool {
	for i := 0; i < len(s); i++ {
		start := i
		for i < len(s) && s[i] >= '0' && s[i] <= '9' {
			i++
		}
		if n := i - start; (n == 4 || n == 8) && (s[start:start+2] == "19" || s[start:start+2] == "20") {
			return true
		}
	}
	return false
}

// dateOfMatch converts a match of datePattern, and returns where its last part ends.
func dateOfMatch(text string, match []int) (t time.Time, end int) {
	year, month, day := 0, 1, 1
	for i, part := range datePattern.SubexpNames() {
		if part == "" || match[2*i] < 0 {
			continue
		}
		end = match[2*i+1]
		value := text[match[2*i]:end]
		n, err := strconv.Atoi(value)
		switch {
		case err != nil:
			named, _ := time.Parse("Jan", value[:3])
			month = int(named.Month())
		case part == "y":
			year = n
		case part == "q":
			month = 3*n - 2
		case part == "m":
			month = n
		default:
			day = n
		}
	}
	if t = time.Date(year, time.Month(month), day, 0, 0, 0, 0, time.UTC); int(t.Month()) != month || t.Day() != day {
		t = time.Date(year, time.January, 1, 0, 0, 0, 0, time.UTC)
	}
	return t, end
}

// checkDate rejects the dates that JSON cannot store.
func checkDate(field string, t time.Time) error {
	if year := t.UTC().Year(); year < 1 || year > 9999 {
		return invalidField(field, "must be between the years 1 and 9999")
	}
	return nil
}

// dropContentDate removes the date of a file's properties, which formats before [FormatThird] lack.
func dropContentDate(e Event) {
	switch e := e.(type) {
	case *DocumentChunked:
		e.Content.Date = time.Time{}
	case *DocumentIndexed:
		e.Content.Date = time.Time{}
	case *DocumentBuilt:
		e.Live.Date = time.Time{}
	}
}
