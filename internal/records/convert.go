package records

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"unicode/utf8"

	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/record"
	"granary.dev/granary/internal/domain/settings"
	"granary.dev/granary/internal/pipeline/sheet"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// Options say how a file becomes records. See [File] for the fields that it has too.
type Options struct {
	Name, Encoding, Sheet, IDPrefix string

	Dialect Dialect
	Roles   Roles
	Layouts []settings.TableLayout

	SendsFields  bool
	MetadataOnly bool // a record is only an id and the metadata to set
	Reading      kb.TableReading
	Imported     []*v1.Document `json:"-"`
}

// Entry is one record of a file.
type Entry struct {
	Line    int
	Record  *v1.Record // nil if not even its id is known
	Problem string     // why it is invalid, if it is

	// Written has the cells that became lists, numbers or times by a guess of their notation, by metadata key.
	Written map[string]string
	// Percents has the cells with percentages, by metadata key.
	Percents map[string]Percent
	// The fields that it adds to [Mapping.Omitted] and [Mapping.Unconverted].
	Omitted, Unconverted []string
}

// Sink receives what [Convert] finds. An error of its functions ends the conversion.
type Sink struct {
	Note  func(string)
	Begin func(*Mapping) error // before the first entry; only the exported fields are set
	Add   func(Entry) error
}

// FileError means that the rest of a file cannot be converted.
type FileError struct {
	Message string
	IsUsage bool // the options do not fit the file
}

// Error implements error.
func (e *FileError) Error() string { return e.Message }

// Convert reads a file, infers its mapping from the first rows, and converts each row. The error is that of the
// sink or the context, or a [*FileError].
func Convert(ctx context.Context, o Options, data io.Reader, sink Sink) (err error) {
	c := &converter{Options: o, sink: sink, occurrences: make(map[string]int)}
	c.file = &File{
		Name:        o.Name,
		Data:        data,
		Encoding:    o.Encoding,
		Sheet:       o.Sheet,
		Note:        sink.Note,
		IDPrefix:    o.IDPrefix,
		Dialect:     o.Dialect,
		Layouts:     o.Layouts,
		SendsFields: o.SendsFields,
		Reading:     o.Reading,
		Imported:    o.Imported,
	}

	readErr := c.file.Read(ctx, func(row Row) bool {
		if c.buffered = append(c.buffered, row); c.mapping != nil || len(c.buffered) == SampleRows {
			err = cmp.Or(c.flush(), ctx.Err())
		}
		return err == nil
	})
	if err = cmp.Or(err, ctx.Err()); err == nil && len(c.buffered) > 0 {
		err = c.flush()
	}

	if err == nil && readErr != nil {
		return &FileError{Message: fmt.Sprintf("%s: %v", o.Name, readErr)}
	}
	return err
}

type converter struct {
	Options
	sink     Sink
	file     *File
	mapping  *Mapping // nil until the sample is complete
	buffered []Row

	occurrences    map[string]int // of each id so far; see [converter.distinctID]
	hasRepetitions bool
}

func (c *converter) flush() error {
	if c.mapping == nil {
		if err := c.begin(); err != nil {
			return err
		}
	}

	for _, row := range c.buffered {
		if err := c.sink.Add(c.entryOf(row)); err != nil {
			return err
		}
	}
	c.buffered = nil
	return nil
}

func (c *converter) begin() (err error) {
	if c.mapping, err = c.file.Infer(c.Roles, c.buffered); err != nil {
		return &FileError{Message: fmt.Sprintf("%s: %v", c.Name, err), IsUsage: true}
	}

	shown := *c.mapping
	shown.Omitted, shown.Unconverted = make(map[string]int), make(map[string]int)
	return c.sink.Begin(&shown)
}

func (c *converter) entryOf(row Row) Entry {
	m := c.mapping
	convert := m.Record
	if c.MetadataOnly {
		convert = m.metadataRecord
	}

	m.written, m.percents = nil, nil
	clear(m.Omitted)
	clear(m.Unconverted)

	r, err := convert(row)
	if r != nil {
		r.DocumentId = c.distinctID(r.GetDocumentId(), row)
		r.MergedKeys = m.mergedKeys(row)
	}

	e := Entry{
		Line:        row.Line,
		Record:      r,
		Written:     m.written,
		Percents:    m.percents,
		Omitted:     slices.Collect(maps.Keys(m.Omitted)),
		Unconverted: slices.Collect(maps.Keys(m.Unconverted)),
	}
	if err != nil {
		e.Problem = err.Error()
	}
	return e
}

// noteWritten adds a cell to [Entry.Written] if it belongs there.
func (m *Mapping) noteWritten(name, key, text string, v *v1.MetadataValue) {
	isGuessed := false
	switch v.GetValue().(type) {
	case *v1.MetadataValue_List:
		isGuessed = m.infersLists && !(sheet.Cell{Text: text}).IsList()
	case *v1.MetadataValue_Time:
		_, isISO := record.ParseTime(text)
		isGuessed = !isISO && m.keepsStrings[name] && m.file.DateOrder == ""
	case *v1.MetadataValue_Number:
		_, isPlain := kb.NumberOf(text)
		isGuessed = (!isPlain || m.losesZeros[name]) && m.file.DecimalSeparator == ""
	case nil: // a word such as "none", which was taken for a missing value
		isGuessed = text != "" && m.file.DecimalSeparator == "" && m.file.DateOrder == ""
	}

	if isGuessed && m.file.layout.TypeOf(name) == "" && utf8.RuneCountInString(text) <= maxValueChars {
		if m.written == nil {
			m.written = make(map[string]string)
		}
		m.written[key] = text
	}
}

// mergedKeys returns the keys of the values that a row repeats from merged cells above it.
func (m *Mapping) mergedKeys(row Row) (keys []string) {
	for _, name := range row.merged {
		if !m.isHidden(name) {
			keys = append(keys, row.keyOf(name))
		}
	}
	return keys
}
