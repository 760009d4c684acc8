package ingest

import (
	"regexp"
	"strings"
	"time"
)

// dateKeys are the properties of a file that may hold its date, in order of precedence. An author's own
// date precedes those that programs write.
var dateKeys = [...]string{"updated", "lastmod", "date", "modified", "created"}

var dateLayouts = [...]string{
	time.RFC3339,
	"2006-01-02T15:04:05",
	"2006-01-02T15:04:05-0700",
	"2006-01-02T15:04Z07:00",
	time.DateTime,
	"2006-01-02 15:04:05 -0700",
	time.DateOnly,
	"2006-01",
	"2006",
	time.RFC1123Z,
	time.RFC1123,
	"2 January 2006",
	"January 2, 2006",
	"20060102150405Z0700",
	"20060102150405",
	"20060102",
}

// pdfDate matches a PDF date such as D:20250314093000+01'00', and captures its time and its offset.
var pdfDate = regexp.MustCompile(`^D:(\d+)(?:Z.*|([+-]\d\d)'?(\d\d)'?)?$`)

// dateOf returns the date in a file's properties, or zero.
func dateOf(properties map[string]string) time.Time {
	for _, key := range dateKeys {
		text := strings.TrimSpace(properties[key])
		if text == "" {
			continue
		}
		text = pdfDate.ReplaceAllString(text, "$1$2$3")
		for _, layout := range dateLayouts {
			// Programs write the start of their epoch when they know no date.
			if t, err := time.Parse(layout, text); err == nil && t.Year() > 1601 && t.Unix() != 0 &&
				t.UTC().Year() <= 9999 {
				return t.UTC()
			}
		}
	}
	return time.Time{}
}
