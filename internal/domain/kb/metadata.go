package kb

import (
	"encoding/json"
	"iter"
	"maps"
	"math"
	"strconv"
	"strings"
	"time"
)

// ValueType is the type of a metadata value, which is stored as text. Values match the field
// numbers of granary.v1.MetadataValue. A number may have marks, so test for one with [ValueType.IsNumber].
type ValueType uint8

// The value types. ValueText is the default and is never stored.
const (
	ValueText    ValueType = 1
	ValueNumber  ValueType = 2
	ValueBoolean ValueType = 3
	ValueTime    ValueType = 4
	ValueList    ValueType = 120 // see [ListItems]
)

// ValueTypes maps the keys of non-string metadata values to their types.
type ValueTypes map[string]ValueType

// MaxMetadata is how many metadata values a document has at most.
const MaxMetadata = 64

// NumberText is the text of a number, from which [strconv.ParseFloat] makes the same one.
func NumberText(v float64) string {
	if size := math.Abs(v); size != 0 && (size < 1e-6 || size >= 1e21) {
		return strconv.FormatFloat(v, 'e', -1, 64)
	}
	return strconv.FormatFloat(v, 'f', -1, 64)
}

// TimeText is the text of a time, from which [time.Parse] makes the same moment.
func TimeText(t time.Time) string { return t.UTC().Format(time.RFC3339Nano) }

// Description holds the user-settable fields of a document. Changing them needs no reprocessing.
type Description struct {
	Name     string            `json:"name,omitempty"`
	Origin   string            `json:"origin,omitempty"`
	Metadata map[string]string `json:"metadata,omitempty"`
	Types    ValueTypes        `json:"types,omitempty"`
	ExpireAt time.Time         `json:"expire_at,omitzero"`
	Date     time.Time         `json:"date,omitzero"`
	Batch    string            `json:"batch,omitempty"`
}

// description returns the document's user-settable fields.
func (d *Document) description() Description {
	return Description{
		Name:     d.Name,
		Origin:   d.Origin,
		Metadata: d.Metadata,
		Types:    d.Types,
		ExpireAt: d.ExpireAt,
		Date:     d.Date,
		Batch:    d.Batch,
	}
}

// same reports whether all fields are equal, including origin and batch.
func (d Description) same(o Description) bool {
	return d.Origin == o.Origin && d.Batch == o.Batch && d.sameContent(o)
}

// sameContent reports whether name, expiry, date and metadata are equal.
func (d Description) sameContent(o Description) bool {
	return d.Name == o.Name && d.ExpireAt.Equal(o.ExpireAt) && d.Date.Equal(o.Date) && d.sameMetadata(o)
}

func (d Description) sameMetadata(o Description) bool {
	return maps.Equal(d.Metadata, o.Metadata) && maps.Equal(d.Types, o.Types)
}

// The limits of a list in metadata.
const (
	MaxListItems = 100
	MaxListChars = 1024 // of its text, as for every other value
)

// ListItems iterates over the text and type of each item of a [ValueList]. The text of a list is a
// compact JSON array of strings, numbers and booleans. Filters call this for every document, so it
// allocates only for strings with escapes.
func ListItems(list string) iter.Seq2[string, ValueType] {
	return func(yield func(string, ValueType) bool) {
		for rest := strings.TrimSuffix(strings.TrimPrefix(list, "["), "]"); rest != ""; {
			var text string
			var typ ValueType
			if text, typ, rest = cutListItem(rest); !yield(text, typ) {
				return
			}
		}
	}
}

// cutListItem splits off the first of some comma-separated JSON values.
func cutListItem(items string) (text string, typ ValueType, rest string) {
	if items[0] != '"' {
		if text, rest, _ = strings.Cut(items, ","); text == "true" || text == "false" {
			return text, ValueBoolean, rest
		}
		return text, ValueNumber, rest
	}
	escaped := false
	for i := 1; i < len(items); i++ {
		switch items[i] {
		case '\\':
			escaped = true
			i++
		case '"':
			if text = items[1:i]; escaped {
				text = unquoteJSON(items[:i+1])
			}
			return text, ValueText, strings.TrimPrefix(items[i+1:], ",")
		}
	}
	return items, ValueText, ""
}

func unquoteJSON(quoted string) (text string) {
	if json.Unmarshal([]byte(quoted), &text) != nil {
		return quoted
	}
	return text
}

// MetadataValues iterates over the items of a list, or yields any other value once.
func MetadataValues(text string, typ ValueType) iter.Seq2[string, ValueType] {
	return func(yield func(string, ValueType) bool) {
		if typ == ValueList {
			ListItems(text)(yield)
			return
		}
		yield(text, max(typ, ValueText))
	}
}
