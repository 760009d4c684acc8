package filter

import (
	"cmp"
	"math"
	"slices"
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
