package records

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"unicode"

	"granary.dev/granary/internal/domain/record"
)

// SampleRows is how many records [File.Infer] should see.
const SampleRows = 1000

// Roles name the fields that are more than metadata. A nil role is to be inferred, and an empty one is not used.
type Roles struct {
	ID     []string `json:"id"` // several are joined; none: the id is a hash of the record
	Title  []string `json:"title"`
	Text   []string `json:"text"` // none: all fields, with their names
	Date   []string `json:"date"`
	Link   []string `json:"link"`
	Access []string `json:"access"` // never inferred
	Vector []string `json:"vector"`
	List   []string `json:"list"` // metadata with several values in one text
	Ignore []string `json:"ignore"`
}

// The usual names of fields, as [fold] writes them, the likeliest first.
const (
	idNames     = "id uuid guid key sku"
	textNames   = "text body content contents pagecontent document description question answer message summary abstract comment"
	listNames   = "tags labels keywords"
	vectorNames = "vector embedding embeddings values"
)

// The names that the server also infers.
var (
	titleNames = strings.Join(record.TitleNames, " ")
	dateNames  = strings.Join(record.DateNames, " ")
)

// fold removes what spellings of a name differ in.
func fold(name string) string { return record.Fold(keyOf(name)) }

// keyOf removes the prefix under which vector databases export metadata.
func keyOf(name string) string {
	return strings.TrimPrefix(strings.TrimPrefix(name, "payload."), "metadata.")
}

// sample is the values of the first records, by field.
type sample struct {
	names  []string // in the order of the columns, or sorted
	values map[string][]any
	rows   int // readable ones
	all    []Row
	listed []string // see listedNames

	fractions map[[2]string]bool // the fields and texts of [Row.fractions]
}

// Infer completes the roles and finds the types of fields. rows are the first of the file.
func (f *File) Infer(roles Roles, rows []Row) (*Mapping, error) {
	s := &sample{names: slices.Concat(f.columns, f.linkColumns), values: make(map[string][]any), all: rows}
	s.fractions = make(map[[2]string]bool)
	for _, r := range rows {
		for _, name := range r.fractions {
			s.fractions[[2]string{name, textOf(r.Fields[name])}] = true
		}
		s.rows += min(1, len(r.Fields))
		for name, value := range r.Fields {
			s.values[name] = append(s.values[name], value)
		}
	}
	if f.columns == nil {
		s.names = slices.Sorted(maps.Keys(s.values))
	}
	m := &Mapping{
		Roles:        roles,
		IDPrefix:     f.IDPrefix,
		Types:        make(map[string]string),
		Omitted:      make(map[string]int),
		Unconverted:  make(map[string]int),
		notations:    make(map[string]notation),
		Columns:      slices.Clone(s.names),
		keepsStrings: make(map[string]bool),
		losesZeros:   make(map[string]bool),
		infersLists:  roles.List == nil,
		needsDate:    roles.Date != nil,
		Layout:       f.layout,
		file:         f,
	}
	m.Reading.Header = f.checksum(m.Columns)
	if f.header != nil {
		m.Reading.Header = f.checksum(f.header)
	}
	if f.SendsFields {
		s.listed = s.listedNames()
	}
	for _, role := range []*[]string{&m.ID, &m.Title, &m.Text, &m.Date, &m.Link, &m.Access, &m.Vector, &m.List, &m.Ignore} {
		if err := s.resolve(role); err != nil {
			return nil, err
		}
	}
	s.names = slices.DeleteFunc(s.names, func(name string) bool { return m.isHidden(name) || s.values[name] == nil })

	if m.List == nil {
		m.List = slices.DeleteFunc(s.inferLists(), func(name string) bool { return f.layout.TypeOf(name) != "" })
	}
	s.inferTypes(m)
	s.inferRoles(m)
	if m.ID == nil { // after the vector, which the hash of a record leaves out
		if err := s.inferID(m, f.Imported); err != nil {
			return nil, err
		}
	}
	for _, name := range m.ID {
		if m.keepsStrings[name] { // ids such as 1001 and A17 are no amounts
			m.notations[name] = nil
		}
	}
	m.Reading.IDFields = m.ID
	s.describePercents(m)

	if f.SendsFields {
		s.useFields(m, roles)
		return m, nil
	}

	for _, name := range s.names {
		for _, value := range s.values[name] {
			if v := m.value(name, value); v != nil && m.isMetadata(name) {
				m.Types[keyOf(name)] = string(
					v.ProtoReflect().WhichOneof(v.ProtoReflect().Descriptor().Oneofs().Get(0)).Name(),
				)
				break
			}
		}
	}
	return m, nil
}

// resolve spells the fields of a role as the file does.
func (s *sample) resolve(role *[]string) error {
	*role = slices.Clone(*role)
	for i, name := range *role {
		isField := slices.ContainsFunc(s.names, func(field string) bool { return record.IsWithin(field, name) })
		if s.rows == 0 || isField || slices.Contains(s.listed, name) {
			continue
		}
		at := slices.IndexFunc(s.names, func(field string) bool { return fold(field) == fold(name) })
		if at < 0 {
			return fmt.Errorf("the first %d records have no field %q; their fields are %.64q",
				s.rows, name, s.names[:min(len(s.names), 100)])
		}
		(*role)[i] = s.names[at]
	}
	return nil
}

func (s *sample) inferRoles(m *Mapping) {
	always := func(string) bool { return true }
	if m.Title == nil {
		m.Title = s.find(titleNames, always)
	}
	if m.Date == nil {
		m.Date = s.find(dateNames, func(name string) bool { return m.time(name, s.values[name][0]) != nil })
	}
	if m.Vector == nil {
		m.Vector = s.find(vectorNames, s.isVector)
	}
	if m.Text != nil {
		return
	}
	for _, name := range s.names {
		if !slices.Contains(m.Title, name) && m.notations[name] == nil && !s.isVector(name) && s.isProse(name) {
			m.Text = append(m.Text, name)
		}
	}
	if m.Text != nil {
		m.Text = slices.Concat(m.Title, m.Text)
	}
}

// find returns the first field that has one of the names and fits.
func (s *sample) find(names string, fits func(name string) bool) []string {
	for want := range strings.FieldsSeq(names) {
		if i := slices.IndexFunc(s.names, func(name string) bool { return fold(name) == want && fits(name) }); i >= 0 {
			return []string{s.names[i]}
		}
	}
	return nil
}

// inferLists returns the columns that are named like lists. Long ones stay text, so that searches find them.
func (s *sample) inferLists() (names []string) {
	for _, name := range s.names {
		_, isCell := s.values[name][0].(cell)
		if isCell && slices.Contains(strings.Fields(listNames), fold(name)) && !s.isProse(name) {
			names = append(names, name)
		}
	}
	return names
}

func (s *sample) isVector(name string) bool {
	vector, _ := vectorOf(s.values[name][0])
	return len(vector) > 1
}

// isProse reports whether a field is named like a text, or has long values with several words.
func (s *sample) isProse(name string) bool {
	const minWords = 5
	words, unspaced := 0, 0
	for _, v := range s.values[name] {
		text, _ := stringOf(v)
		words += len(strings.Fields(text))
		for _, r := range text {
			if unicode.In(r, unicode.Han, unicode.Hiragana, unicode.Katakana, unicode.Thai) {
				unspaced++
			}
		}
	}
	return words+unspaced/3 >= minWords*len(s.values[name]) || slices.Contains(strings.Fields(textNames), fold(name))
}
