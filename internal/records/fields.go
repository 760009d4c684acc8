package records

import (
	"cmp"
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"strings"

	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/record"
	"granary.dev/granary/internal/pipeline/celltext"
	"granary.dev/granary/internal/typedmeta"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// setFields makes a row the fields of a record. The server derives the rest, so this only settles what it cannot
// know: the types of cells, the notations of the file, and the options of the import.
func (m *Mapping) setFields(r *v1.Record, row Row) error {
	object, err := m.objectOf(row)
	if err != nil {
		return err
	}

	r.TypedMetadata = make(map[string]*v1.MetadataValue)
	object = object.Without(func(path string) bool { return m.isHidden(path) || slices.Contains(m.unusedVector, path) })
	for _, name := range m.unusedVector {
		if row.Fields[name] != nil {
			m.Omitted[name]++
		}
	}

	m.convertStrings(object, "", row, r.GetTypedMetadata())
	object = hoistMetadata(object, row)

	r.FieldsJson = object.JSON()
	r.Roles = m.rolesOf(object, row)
	if len(r.GetFieldsJson()) > maxTextBytes {
		return errors.New("the record is larger than 4 MiB; add it as a file")
	}
	return nil
}

// objectOf returns a row with its fields in the order of the file.
func (m *Mapping) objectOf(row Row) (record.Value, error) {
	if row.json != "" {
		return record.Parse(row.json)
	}

	object := record.Value{Kind: record.Object}
	for _, columns := range [...][]string{m.file.columns, m.file.linkColumns} {
		for _, name := range columns {
			if text, ok := stringOf(row.Fields[name]); ok {
				object.Items = append(object.Items, record.Value{Name: name, Kind: record.String, Text: text})
			}
		}
	}
	return object, nil
}

// convertStrings gives the strings of an object the types of their fields. Those that keep their notation, such
// as prices and dates, get their typed value in metadata.
func (m *Mapping) convertStrings(object record.Value, prefix string, row Row, metadata map[string]*v1.MetadataValue) {
	for i := range object.Items {
		member := &object.Items[i]
		name := prefix + member.Name
		if member.Kind == record.Object {
			m.convertStrings(*member, name+".", row, metadata)
		}
		if member.Kind != record.String || row.Fields[name] == nil {
			continue
		}

		v := m.typedValue(row, name)
		if slices.Contains(m.Date, name) && v.GetText() != "" && record.EpochTime(member.Text).IsZero() {
			if t := m.time(name, member.Text); t != nil {
				v = &v1.MetadataValue{Value: &v1.MetadataValue_Time{Time: t}}
			}
		}
		if m.isUnconverted(name, v) {
			m.Unconverted[name]++
		}

		converted, needsMetadata := m.convert(*member, name, v)
		converted.Name = member.Name
		if v == nil && !celltext.IsMissing(member.Text) { // the error of a formula, of which a sum must warn
			v, needsMetadata = &v1.MetadataValue{Value: &v1.MetadataValue_Text{Text: member.Text}}, true
		}
		*member = converted
		if key := row.keyOf(name); needsMetadata && fitsMetadata(key, v) && len(metadata) < kb.MaxMetadata {
			metadata[key] = v
		}
	}
}

// convert returns the JSON value for a string whose typed value is v. needsMetadata reports that the server would
// not derive v from it.
func (m *Mapping) convert(s record.Value, name string, v *v1.MetadataValue) (_ record.Value, needsMetadata bool) {
	switch value := v.GetValue().(type) {
	case nil: // a placeholder such as n/a
		return record.Value{}, false
	case *v1.MetadataValue_Text:
		isOwn := value.Text != s.Text || m.file.layout.TypeOf(name) != ""
		return s, isOwn || record.IsProse(s) && !slices.Contains(m.Prose, name)
	case *v1.MetadataValue_Time:
		t, isISO := record.ParseTime(s.Text)
		return s, !isISO || !t.Equal(value.Time.AsTime())
	case *v1.MetadataValue_Boolean:
		return record.Value{Kind: record.Boolean, Text: strings.ToLower(s.Text)}, false
	case *v1.MetadataValue_List:
		return record.ValueOf(typedmeta.ListText(v), kb.ValueList), false
	}

	if m.keepsStrings[name] || !bareNumber.MatchString(s.Text) {
		return s, true
	}

	// A number keeps its trailing zeros, as in 39.90, if JSON can write it that way.
	number := typedmeta.NumberText(v)
	if stored, _ := kb.ParseNumber(s.Text); stored == number && json.Valid([]byte(s.Text)) {
		number = s.Text
	}
	return record.Value{Kind: record.Number, Text: number}, false
}

// hoistMetadata moves the fields that vector databases export under payload or metadata to the top, unless their
// names are taken there. Filters then have their own names for them.
func hoistMetadata(object record.Value, row Row) record.Value {
	isWrapped := func(m record.Value) bool { return keyOf(m.Name+".") != m.Name+"." }
	if !slices.ContainsFunc(object.Items, isWrapped) {
		return object
	}

	out := record.Value{Kind: record.Object}
	var add func(prefix string, members []record.Value)
	add = func(prefix string, members []record.Value) {
		for _, member := range members {
			name := prefix + member.Name
			if member.Kind == record.Object && keyOf(name+".") == "" {
				add(name+".", member.Items)
				continue
			}
			member.Name = row.keyOf(name)
			out.Items = append(out.Items, member)
		}
	}
	add("", object.Items)
	return out
}

// rolesOf returns the roles as the server takes them.
func (m *Mapping) rolesOf(object record.Value, row Row) *v1.FieldRoles {
	paths := func(names []string) (out []string) {
		if names != nil && len(names) == 0 {
			return []string{""}
		}
		for _, name := range names {
			out = append(out, row.keyOf(name))
		}
		return out
	}

	roles := &v1.FieldRoles{Title: paths(m.Title), Date: paths(m.Date), Link: paths(m.Link)}
	if len(m.ID) == 1 {
		roles.Id = paths(m.ID)
	}
	if len(m.Text) > 0 {
		roles.Text = paths(m.Text)
	}

	// Without a title, the name is the id, and a hash tells the reader nothing.
	if len(m.Title) == 0 && len(m.ID) == 0 {
		isText := func(v record.Value) bool {
			return v.Kind == record.String && strings.TrimSpace(v.Text) != "" && !celltext.IsDate(v.Text)
		}
		if i := slices.IndexFunc(object.Items, isText); i >= 0 {
			roles.Title = []string{object.Items[i].Name}
		}
	}
	return roles
}

// useFields completes a mapping whose records are sent as fields. named are the roles before they were inferred.
func (s *sample) useFields(m *Mapping, named Roles) {
	m.SendsFields = true
	if named.Text == nil {
		m.Prose, m.Text = m.Text, nil
	}

	if m.Link == nil {
		m.Link = s.find(strings.Join(record.LinkNames, " "), func(name string) bool {
			return kb.IsWebAddress(textOf(s.values[name][0]))
		})
	}
	if m.Link == nil && len(m.Title) == 1 && s.values[m.Title[0]+linkSuffix] != nil {
		m.Link = []string{m.Title[0] + linkSuffix}
	}

	if len(m.Vector) == 0 {
		m.unusedVector = s.find(vectorNames, func(name string) bool {
			vector, _ := vectorOf(s.values[name][0])
			return len(vector) > kb.MaxListItems
		})
	}

	s.describeMetadata(m)
}

var typeNames = map[kb.ValueType]string{
	kb.ValueNumber:  "number",
	kb.ValueBoolean: "boolean",
	kb.ValueTime:    "time",
	kb.ValueList:    "list",
}

// describeMetadata sets the types of the metadata that the server will derive from the sample.
func (s *sample) describeMetadata(m *Mapping) {
	for _, row := range slices.Backward(s.all) { // the first typed value of a field decides
		r, err := m.Record(row)
		if err != nil {
			continue
		}

		if d, err := typedmeta.DocumentOf(r); err == nil {
			for key := range d.Metadata {
				m.Types[key] = cmp.Or(typeNames[d.Types[key]], m.Types[key], "text")
			}
			m.IsTooWide = m.IsTooWide || len(d.Metadata) == kb.MaxMetadata
		}
	}
}

// listedNames returns the names of the fields in lists of objects, such as comments.text.
func (s *sample) listedNames() []string {
	found := make(map[string]bool)
	var visit func(name string, value any)
	visit = func(name string, value any) {
		switch value := value.(type) {
		case []any:
			for _, item := range value {
				visit(name, item)
			}
		case map[string]any:
			for key, member := range value {
				if len(name)+len(key) < maxKeyChars {
					found[name+"."+key] = true
					visit(name+"."+key, member)
				}
			}
		}
	}

	for name, values := range s.values {
		visit(name, values)
	}
	return slices.Sorted(maps.Keys(found))
}
