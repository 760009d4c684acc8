package filter

import (
	"cmp"
	"math"
	"slices"
	"strconv"
	"time"

	"granary.dev/granary/internal/domain/kb"
)

// Document has the fields of a document that a filter reads.
type Document struct {
	ID, Name, Title, MediaType, Language string

	Version  int64
	Created  int64   // see [Nanos]
	Date     int64   // likewise
	Metadata []Entry // sorted by key
}

// Entry is a metadata value with its key.
type Entry struct {
	Key, Value string
	Type       kb.ValueType // 0: text
}

// lookup returns a metadata entry, or nil if the key is absent.
func (d *Document) lookup(key string) *Entry {
	i, found := slices.BinarySearchFunc(d.Metadata, key, func(p Entry, k string) int { return cmp.Compare(p.Key, k) })
	if !found {
		return nil
	}
	return &d.Metadata[i]
}

func (d *Document) text(field Kind) string {
	return [...]string{KindDocument: d.ID, KindName: d.Name, KindTitle: d.Title, KindType: d.MediaType, KindLanguage: d.Language}[field]
}

// Value returns the value of any field but page, and whether the document has one. created and date are numbers, see [Nanos].
func (d *Document) Value(f Field) (text string, typ kb.ValueType, ok bool) {
	switch f.Kind {
	case KindMetadata:
		if e := d.lookup(f.Key); e != nil {
			return e.Value, e.Type, true
		}
		return "", 0, false
	case KindVersion:
		return strconv.FormatInt(d.Version, 10), kb.ValueNumber, true
	case KindCreated:
		return strconv.FormatInt(d.Created, 10), kb.ValueNumber, d.Created != 0
	case KindDate:
		return strconv.FormatInt(d.Date, 10), kb.ValueNumber, d.Date != 0
	}
	return d.text(f.Kind), kb.ValueText, d.text(f.Kind) != ""
}

// ChangedFields returns the fields that differ in another description of the same content.
func (d *Document) ChangedFields(now *Document) (out []Field) {
	for kind, changed := range [...]bool{KindName: d.Name != now.Name, KindVersion: d.Version != now.Version, KindDate: d.Date != now.Date} {
		if changed {
			out = append(out, Field{Kind: Kind(kind)})
		}
	}
	for _, e := range d.Metadata {
		if now.lookup(e.Key) == nil {
			out = append(out, Field{KindMetadata, e.Key})
		}
	}
	for _, e := range now.Metadata {
		if was := d.lookup(e.Key); was == nil || *was != e {
			out = append(out, Field{KindMetadata, e.Key})
		}
	}
	return out
}

// Nanos returns t in Unix nanoseconds, clamped to the range of int64 (years 1678 to 2262). The
// zero time gives 0.
func Nanos(t time.Time) int64 {
	switch {
	case t.IsZero():
		return 0
	case t.Year() < 1678:
		return math.MinInt64
	case t.Year() > 2261:
		return math.MaxInt64
	}
	return t.UnixNano()
}
