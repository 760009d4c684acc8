package kb

import (
	"time"

	"granary.dev/granary/internal/domain/apierror"
)

// OwnDate returns the date of a document whose content has these properties, or zero if it has none.
// A date in the name precedes the properties, which often tell only when the file was last saved.
func (d *Document) OwnDate(c *Content) time.Time {
	if !d.Date.IsZero() {
		return d.Date
	}
	if t := d.dateIn(d.Name); !t.IsZero() && !c.IsRecord() { // a record's name may come from a hidden field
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
func (d *Document) MetadataDate(key string) time.Time { return ParseMetadataDate(d.Metadata[key]) }

// ParseMetadataDate returns the date that a metadata value spells, or zero.
func ParseMetadataDate(text string) time.Time {
	if text == "" {
		return time.Time{}
	}

	layouts := [...]string{time.RFC3339, time.DateOnly, time.DateTime, "2006-01-02T15:04:05", "2006-01", "2006"}
	for _, layout := range layouts {
		if t, err := time.Parse(layout, text); err == nil && checkDate("", t) == nil {
			return t.UTC()
		}
	}
	return time.Time{}
}

// checkDate rejects the dates that JSON cannot store.
func checkDate(field string, t time.Time) error {
	if year := t.UTC().Year(); year < 1 || year > 9999 {
		return apierror.InvalidField(field, "must be between the years 1 and 9999")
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
