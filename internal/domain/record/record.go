package record

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"

	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/settings"
)

// MaxSourceBytes bounds a source, which is read in memory.
const MaxSourceBytes = 8 << 20

// maxVectorTextBytes is the size of the largest chunk that a caller can supply with a vector.
const maxVectorTextBytes = 16 << 10

// Input is a record as it arrives.
type Input struct {
	Fields string // a JSON object
	Roles  Roles

	// Metadata adds to the metadata that comes from the fields, and takes precedence. It is neither searched nor
	// returned as a field.
	Metadata map[string]string
	Types    kb.ValueTypes

	Vector []float32 // for an external model
}

// Document is what is stored of a record. Its media type is [kb.RecordType].
type Document struct {
	Source   []byte
	Name     string // "" if the record has no title
	Metadata map[string]string
	Types    kb.ValueTypes
}

// New converts a record. The same input gives the same source. The error is a *[apierror.Error].
func New(in Input) (*Document, error) {
	fields, err := Parse(in.Fields)
	if err == nil {
		err = checkFields(fields, len(in.Fields))
	}
	if err != nil {
		return nil, apierror.InvalidField("fields", err.Error())
	}

	r := &Record{fields: fields, roles: in.Roles, explicit: in.Metadata}
	leaves := mergeByPath(leavesOf(fields))
	if len(leaves) == 0 {
		return nil, apierror.InvalidField("fields", "has no value")
	}

	d := &Document{Source: r.encode(in.Vector), Name: r.roles.titleOf(leaves)}
	if len(d.Source) > MaxSourceBytes {
		return nil, apierror.InvalidField("fields", fmt.Sprintf("is larger than %d MiB", MaxSourceBytes>>20))
	}

	d.Metadata, d.Types = r.metadataOf(leaves)
	maps.Copy(d.Types, in.Types)
	if len(in.Vector) > 0 && r.textBytes(leaves, d.Metadata) > maxVectorTextBytes {
		return nil, apierror.InvalidField("fields",
			"can have at most 16 KiB of long texts with a vector, because they are one chunk; search fewer fields")
	}
	return d, nil
}

// textBytes returns the size of the searched fields that are not metadata, which has limits of its own.
func (r *Record) textBytes(leaves []leaf, metadata map[string]string) (n int) {
	for _, l := range leaves {
		if _, isMetadata := metadata[l.path]; !isMetadata && r.weightOf(l.path, nil) > 0 {
			n += len(l.text())
		}
	}
	return n
}

func checkFields(fields Value, size int) error {
	if fields.Kind != Object {
		return errors.New("must be a JSON object")
	}
	return checkPaths(fields, size)
}

// Record is a stored record, with the edits of its document.
type Record struct {
	fields   Value
	roles    Roles
	explicit map[string]string // see [Input.Metadata]

	metadata  map[string]string // of the document
	types     kb.ValueTypes
	name      string // if the document has another than its title
	hasVector bool
}

// encode returns the source: an object with the fields and with whatever else the record has.
func (r *Record) encode(vector []float32) []byte {
	fields := r.fields
	fields.Name = "fields"

	explicit := Value{Name: "metadata", Kind: Object}
	for _, key := range slices.Sorted(maps.Keys(r.explicit)) {
		explicit.Items = append(explicit.Items, Value{Name: key, Kind: String, Text: r.explicit[key]})
	}

	numbers := Value{Name: "vector", Kind: Array}
	for _, x := range vector {
		numbers.Items = append(numbers.Items, Value{Kind: Number, Text: strconv.FormatFloat(float64(x), 'g', -1, 32)})
	}

	parts := []Value{fields, r.roles.encode(), explicit, numbers}
	parts = slices.DeleteFunc(parts, func(part Value) bool { return len(part.Items) == 0 })
	return Value{Kind: Object, Items: parts}.appendJSON(nil)
}

// metadataOf returns the metadata that the source gives, from its merged leaves. The first fields get the places
// that the explicit values leave. Those have no types here.
func (r *Record) metadataOf(leaves []leaf) (map[string]string, kb.ValueTypes) {
	texts := make(map[string]string, min(len(leaves)+len(r.explicit), kb.MaxMetadata))
	types := make(kb.ValueTypes)
	maps.Copy(texts, r.explicit)

	for _, l := range leaves {
		if _, isExplicit := r.explicit[l.path]; isExplicit || len(texts) >= kb.MaxMetadata {
			continue
		}

		text, typ, ok := l.metadataValue()
		if !ok {
			continue
		}
		texts[l.path] = text
		if typ != kb.ValueText {
			types[l.path] = typ
		}
	}
	return texts, types
}

// Open reads a source of a document, and applies the changes that were made to its name and metadata.
func Open(source string, d *kb.Document) (*Record, error) {
	stored, err := parse(source, -1) // the fields are one level down
	if err == nil {
		err = checkFields(stored.member("fields"), len(source))
	}
	if err != nil {
		return nil, fmt.Errorf(`the source of a record must have the form {"fields": {…}}, but it %w`, err)
	}

	r := &Record{
		fields:    stored.member("fields"),
		roles:     decodeRoles(stored.member("roles")),
		metadata:  d.Metadata,
		types:     d.Types,
		hasVector: len(stored.member("vector").Items) > 0,
	}
	if explicit := stored.member("metadata").Items; len(explicit) > 0 {
		r.explicit = make(map[string]string, len(explicit))
		for _, m := range explicit {
			r.explicit[m.Name] = m.Text
		}
	}

	leaves := mergeByPath(leavesOf(r.fields))
	title := r.roles.titleOf(leaves)
	isPath := d.Item != nil && title != "" // a connector names documents by their paths
	if d.Name != d.ID && d.Name != title && !isPath {
		r.name = d.Name
	}
	if len(d.Metadata) > 0 { // a source that was uploaded as a file has none
		r.applyEdits(leaves)
	}
	return r, nil
}

// applyEdits changes the fields whose metadata is not what the source gives. A new key becomes a field.
func (r *Record) applyEdits(leaves []leaf) {
	original, originalTypes := r.metadataOf(leaves)

	var edited []string
	for key, text := range r.metadata {
		_, isExplicit := r.explicit[key]
		was, had := original[key]
		if had && was == text && (isExplicit || originalTypes[key] == r.types[key].Unmarked()) {
			continue
		}

		isField := slices.ContainsFunc(leaves, func(l leaf) bool { return l.path == key })
		if isField || !isExplicit {
			edited = append(edited, key)
		}
	}

	for key := range original {
		if _, has := r.metadata[key]; !has {
			r.remove(key)
		}
	}

	slices.Sort(edited)
	for _, key := range edited {
		value := ValueOf(r.metadata[key], r.types[key])
		if !r.fields.replace(key, value) {
			r.remove(key) // from the objects of a list
			value.Name = key
			r.fields.Items = append(r.fields.Items, value)
		}
	}
}

func (r *Record) remove(field string) {
	r.fields = r.fields.Without(func(path string) bool { return path == field })
}

// Fields returns the record without its hidden fields.
func (r *Record) Fields(hidden settings.HiddenFields) Value {
	if hidden.IsZero() {
		return r.fields
	}
	return r.fields.Without(hidden.Hides)
}

// Field is a field of a record in the form of metadata.
type Field struct {
	Path, Text string
	Type       kb.ValueType
}

// FieldsBeyondMetadata returns the fields that the document's metadata has no room for, including hidden ones.
func (r *Record) FieldsBeyondMetadata() (fields []Field) {
	for _, l := range mergeByPath(leavesOf(r.fields)) {
		if _, isMetadata := r.metadata[l.path]; isMetadata {
			continue
		}

		text, typ, _ := l.metadataValue()
		if text == "" {
			text, typ = l.text(), kb.ValueText
		}
		fields = append(fields, Field{Path: l.path, Text: text, Type: typ})
	}
	return fields
}
