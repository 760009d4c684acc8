package kb

import (
	"maps"
	"math"
	"strconv"
	"time"
)

// ValueType is what a metadata value is beside its text. The numbers equal the fields
// of granary.v1.MetadataValue.
type ValueType uint8

// The types. Text is never noted.
const (
	ValueText    ValueType = 1
	ValueNumber  ValueType = 2
	ValueBoolean ValueType = 3
	ValueTime    ValueType = 4
)

// ValueTypes are the types of the metadata values that are no text, by key.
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

// Description is what people say of a document. It changes without processing.
type Description struct {
	Name     string            `json:"name,omitempty"`
	Origin   string            `json:"origin,omitempty"`
	Metadata map[string]string `json:"metadata,omitempty"`
	Types    ValueTypes        `json:"types,omitempty"`
	ExpireAt time.Time         `json:"expire_at,omitzero"`
	Batch    string            `json:"batch,omitempty"`
}

// description gives what is said of the document.
func (d *Document) description() Description {
	return Description{Name: d.Name, Origin: d.Origin, Metadata: d.Metadata, Types: d.Types, ExpireAt: d.ExpireAt, Batch: d.Batch}
}

// same reports whether both say the same, of the origin too.
func (d Description) same(o Description) bool {
	return d.Origin == o.Origin && d.Batch == o.Batch && d.alike(o)
}

// alike reports whether both say the same to people.
func (d Description) alike(o Description) bool {
	return d.Name == o.Name && d.ExpireAt.Equal(o.ExpireAt) && maps.Equal(d.Metadata, o.Metadata) && maps.Equal(d.Types, o.Types)
}
