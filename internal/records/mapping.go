package records

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"unicode/utf8"

	"google.golang.org/protobuf/types/known/timestamppb"

	"granary.dev/granary/internal/clip"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/record"
	"granary.dev/granary/internal/domain/settings"
	"granary.dev/granary/internal/pipeline/celltext"
	"granary.dev/granary/internal/pipeline/sheet"
	"granary.dev/granary/internal/typedmeta"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// The limits of granary.v1.Record.
const (
	maxKeyChars   = 64
	maxValueChars = 1024
	maxTextBytes  = 4 << 20
)

// Mapping turns rows into records.
type Mapping struct {
	Roles
	Types       map[string]string `json:"metadata"`    // of the metadata in the sample, by key
	Omitted     map[string]int    `json:"omitted"`     // counts the values that metadata cannot hold, by field
	Unconverted map[string]int    `json:"unconverted"` // counts the values that stay text in typed fields, by field
	IDPrefix    string            `json:"-"`
	SendsFields bool              `json:"-"` // see [File.SendsFields]
	IsTooWide   bool              `json:"-"` // a record of the sample fills its metadata, so that further fields are left out of it
	Columns     []string          `json:"-"` // the fields of the sample
	Prose       []string          `json:"-"` // the fields that look like text, if the caller has named none

	Layout   settings.TableLayout     `json:"-"` // the declaration that applies
	Reading  kb.TableReading          `json:"-"` // with only the scales of declarations and number formats
	Percents map[string]PercentColumn `json:"-"` // by metadata key

	file         *File
	unusedVector []string // the field with an embedding that the knowledge base does not take
	notations    map[string]notation
	conventions  *sheet.Conventions
	keepsStrings map[string]bool // fields that are typed only in the metadata, because some values have words or marks
	losesZeros   map[string]bool // fields with numbers such as 2.50, which metadata spells differently
	infersLists  bool
	written      map[string]string  // see [Entry.Written]
	percents     map[string]Percent // see [Entry.Percents]
	needsDate    bool               // an unreadable date fails its record
}

// Record converts a row. With an error, the result still has the document id if that is known.
func (m *Mapping) Record(row Row) (r *v1.Record, err error) {
	if row.Err != nil {
		return nil, row.Err
	}
	id, err := m.id(row)
	if err != nil {
		return nil, err
	}

	r = &v1.Record{DocumentId: DocumentID(m.IDPrefix + id)}
	if m.SendsFields {
		err = m.setFields(r, row)
	} else {
		err = m.setText(r, row, id)
	}
	if err != nil {
		return r, err
	}

	if date := join(row, m.Date, " "); date != "" && !celltext.IsPlaceholder(date) {
		t := m.time(m.Date[0], date)
		if !m.SendsFields { // otherwise the server reads the field, unless it is hidden
			r.DocumentTime = t
		}
		if t == nil && m.needsDate {
			return r, fmt.Errorf(
				"the date %.64q is invalid or ambiguous; pass --date-order, or write it as 2027-03-01 or 2027-03-01T09:00:00Z",
				date,
			)
		}
	}
	if len(m.Access) > 0 {
		r.Access, err = ruleOf(row, m.Access[0])
	}
	if len(m.Vector) > 0 && err == nil {
		r.Vector, err = vectorOf(row.Fields[m.Vector[0]])
	}
	return r, err
}

// setText makes a row the name, text and metadata of a record. id is as the row has it.
func (m *Mapping) setText(r *v1.Record, row Row, id string) error {
	title := strings.Join(strings.Fields(join(row, m.Title, " ")), " ")
	r.DisplayName = clip.Bytes(cmp.Or(title, id), maxValueChars)

	r.Text = join(row, m.Text, "\n\n")
	if len(m.Text) == 0 {
		r.Text = m.labelled(row)
	}
	if title == "" && len(m.ID) == 0 { // a hash tells the reader nothing
		r.DisplayName = fmt.Sprintf("%.80s", strings.Join(strings.Fields(r.GetText()), " "))
	}

	r.TypedMetadata = m.metadata(row, r.GetDocumentId() != id || len(m.ID) > 1)
	switch {
	case r.GetText() == "":
		return fmt.Errorf("the record has no text in %q", m.Text)
	case len(r.GetText()) > maxTextBytes:
		return errors.New("the text is longer than 4 MiB; add it as a file")
	case len(r.GetTypedMetadata()) > kb.MaxMetadata:
		return fmt.Errorf("the record has %d metadata fields, and the limit is %d; leave some out with --ignore",
			len(r.GetTypedMetadata()), kb.MaxMetadata)
	}
	return nil
}

// HasColumn reports whether the file has the field of a metadata key.
func (m *Mapping) HasColumn(key string) bool {
	return slices.ContainsFunc(m.Columns, func(name string) bool {
		return record.IsWithin(key, name) || record.IsWithin(key, keyOf(name))
	})
}

// metadataRecord converts a row to its id and the metadata that it has values for.
func (m *Mapping) metadataRecord(row Row) (*v1.Record, error) {
	if row.Err != nil {
		return nil, row.Err
	}
	id, err := m.id(row)
	if err != nil {
		return nil, err
	}

	return &v1.Record{DocumentId: DocumentID(m.IDPrefix + id), TypedMetadata: m.metadata(row, false)}, nil
}

func join(row Row, names []string, separator string) string {
	var parts []string
	for _, name := range names {
		if text := strings.TrimSpace(textOf(row.Fields[name])); text != "" {
			parts = append(parts, text)
		}
	}
	return strings.Join(parts, separator)
}

// labelled writes a line "name: value" for each field that is not excepted.
func (m *Mapping) labelled(row Row, except ...string) string {
	var lines []string
	for _, name := range slices.Sorted(maps.Keys(row.Fields)) {
		if !m.isHidden(name) && !slices.Contains(except, name) {
			lines = append(lines, name+": "+textOf(row.Fields[name]))
		}
	}
	return strings.Join(lines, "\n")
}

// isHidden reports whether a field belongs in neither text nor metadata.
func (m *Mapping) isHidden(field string) bool {
	within := func(name string) bool { return record.IsWithin(field, name) }
	return slices.ContainsFunc(m.Ignore, within) || slices.ContainsFunc(m.Access, within) ||
		slices.Contains(m.Vector, field)
}

func (m *Mapping) isMetadata(field string) bool {
	return !m.isHidden(field) && !slices.Contains(m.ID, field) && !slices.Contains(m.Title, field) &&
		!slices.Contains(m.Text, field)
}

// metadata converts the fields without a role, and withID also those of the id.
func (m *Mapping) metadata(row Row, withID bool) map[string]*v1.MetadataValue {
	out := make(map[string]*v1.MetadataValue, len(row.Fields))
	for name := range row.Fields {
		if keepsID := withID && slices.Contains(m.ID, name) && !m.isHidden(name); !keepsID && !m.isMetadata(name) {
			continue
		}
		key, v := row.keyOf(name), m.typedValue(row, name)
		switch {
		case v == nil:
		case fitsMetadata(key, v):
			out[key] = v
			if m.isUnconverted(name, v) {
				m.Unconverted[name]++
			}
		default:
			m.Omitted[name]++
		}
	}
	return out
}

// typedValue is [Mapping.value] for a field of a row.
func (m *Mapping) typedValue(row Row, name string) *v1.MetadataValue {
	value := row.Fields[name]
	v := m.value(name, value)
	if percent := m.percentValue(row, name, v); percent != nil {
		return percent
	}
	if m.notations[name] != nil && v.GetList() == nil && v.GetTime() == nil && slices.Contains(row.fractions, name) {
		if exact, err := typedmeta.ParseNumber(textOf(value)); err == nil {
			return exact
		}
	}

	if text, isText := stringOf(value); isText {
		m.noteWritten(name, row.keyOf(name), text, v)
	}
	return v
}

func fitsMetadata(key string, v *v1.MetadataValue) bool {
	text := v.GetText()
	if len(v.GetList().GetValues()) > kb.MaxListItems {
		return false
	} else if v.GetList() != nil {
		text = typedmeta.ListText(v)
	}
	return key != "" && utf8.RuneCountInString(key) <= maxKeyChars && utf8.RuneCountInString(text) <= maxValueChars
}

// value converts a value of a field. It returns nil for a placeholder among numbers or dates.
func (m *Mapping) value(field string, value any) *v1.MetadataValue {
	text, isText := stringOf(value)
	read, sampled := m.notations[field]
	if isText && !sampled {
		read = m.notationOfOne(field, value)
	}
	if isText && read != nil {
		if v := read(text); v != nil || celltext.IsPlaceholder(text) && !m.keepsStrings[field] {
			return v
		}
	}
	if v, err := typedmeta.FromJSON(value); err == nil {
		return v
	}
	return &v1.MetadataValue{Value: &v1.MetadataValue_Text{Text: textOf(value)}}
}

// time reads a date in the notation of its field, or in one that is clear by itself.
func (m *Mapping) time(field string, value any) *timestamppb.Timestamp {
	text := textOf(value)
	if t := m.value(field, text).GetTime(); t != nil {
		return t
	}
	if read := m.notationOfOne(field, text); read != nil {
		return read(text).GetTime()
	}
	if t := record.EpochTime(text); !t.IsZero() {
		return timestamppb.New(t)
	}
	return nil
}
