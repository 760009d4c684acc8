package filter

import (
	"slices"
	"strings"
)

// Kind identifies a field without its metadata key.
type Kind uint8

// The kinds of fields. Those before KindVersion hold text.
const (
	KindDocument Kind = iota
	KindName
	KindTitle
	KindType
	KindLanguage
	KindMetadata
	KindVersion
	KindPage
	KindCreated
	KindDate
)

var fieldNames = [...]string{
	KindDocument: "document",
	KindName:     "name",
	KindTitle:    "title",
	KindType:     "type",
	KindLanguage: "language",
	KindMetadata: "metadata",
	KindVersion:  "version",
	KindPage:     "page",
	KindCreated:  "created",
	KindDate:     "date",
}

// Field is a field of a document or chunk.
type Field struct {
	Kind Kind
	Key  string // for metadata
}

// MetadataKey returns the key of a field name such as metadata.team. The key may be quoted as in a filter.
func MetadataKey(name string) (key string, ok bool) {
	if key, ok = strings.CutPrefix(name, quotedKeyPrefix); !ok || key == "" {
		return "", false
	}
	if key[0] != '"' && key[0] != '\'' {
		return key, true
	}
	l := lexer{text: key}
	token, err := l.next()
	return token.text, err == nil && l.pos == len(key) && token.text != ""
}

// String returns the field as a filter spells it.
func (f Field) String() string {
	switch {
	case f.Kind != KindMetadata:
		return fieldNames[f.Kind]
	case strings.ContainsFunc(f.Key, func(r rune) bool { return !isWordRune(r, false) }):
		return quotedKeyPrefix + Quote(f.Key)
	}
	return quotedKeyPrefix + f.Key
}

// FilterFor returns the filter that selects the documents with a value.
func (f Field) FilterFor(value string) string {
	if f.Kind == KindType && value == plainTextType { // = would select records too
		return f.FilterForSpellings(value)
	}
	return f.String() + " = " + Quote(value)
}

// FilterForSpellings is [Field.FilterFor] whatever the case and the spaces of the value.
func (f Field) FilterForSpellings(value string) string {
	return f.String() + " IS " + Quote(value)
}

// FilterForItemInRange is [Field.FilterForRange] for a field that may have lists.
func (f Field) FilterForItemInRange(from, to string) string {
	if f.Kind != KindMetadata || from == "" || to == "" {
		return f.FilterForRange(from, to)
	}
	return f.String() + " RANGE [" + Quote(from) + ", " + Quote(to) + "]"
}

// IsForVariedValues reports whether the filter for a facet's value allows for other spellings or for lists. Such a
// filter is also right where the values are uniform.
func IsForVariedValues(field, filter string) bool {
	return strings.HasPrefix(filter, field+" IS ") || strings.HasPrefix(filter, field+" RANGE ")
}

// FilterForRange returns the filter that selects the values from one bound up to, and without, another. One of them
// may be empty.
func (f Field) FilterForRange(from, to string) string {
	var conditions []string
	if from != "" {
		conditions = append(conditions, f.String()+" >= "+Quote(from))
	}
	if to != "" {
		conditions = append(conditions, f.String()+" < "+Quote(to))
	}
	return strings.Join(conditions, " AND ")
}

var filterEscaper = strings.NewReplacer(`\`, `\\`, `"`, `\"`)

// Quote returns a text as a string literal of a filter.
func Quote(text string) string { return `"` + filterEscaper.Replace(text) + `"` }

// quotedKeyPrefix precedes a quoted metadata key.
const quotedKeyPrefix = "metadata."

func fieldOf(name string) (f Kind, key string, ok bool) {
	if at := slices.Index(fieldNames[:], name); at >= 0 {
		return Kind(at), "", true
	}
	key, ok = strings.CutPrefix(name, "metadata.")
	return KindMetadata, key, ok && key != ""
}

// ParseField parses the name of a field. A metadata field must have a key.
func ParseField(name string) (Field, bool) {
	if key, ok := MetadataKey(name); ok {
		return Field{KindMetadata, key}, true
	}
	f, _, ok := fieldOf(name)
	return Field{Kind: f}, ok && f != KindMetadata
}
