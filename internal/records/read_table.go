package records

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"unicode/utf8"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/parse/core"
	"granary.dev/granary/internal/pipeline/parse/office"
	"granary.dev/granary/internal/pipeline/parse/textdoc"
)

const (
	headerRows    = 50 // in which the header is looked for
	maxSheetBytes = 4 << 30
)

func (f *File) readDelimited(in io.Reader, usual string, yield func(Row) bool) error {
	t := &table{file: f, yield: yield}
	f.separator = usual
	return t.finish(textdoc.ReadRows(in, &f.separator, t.add))
}

// readWorkbook holds the compressed file and its shared strings in memory, and streams the rows.
func (f *File) readWorkbook(ctx context.Context, in io.Reader, yield func(Row) bool) error {
	data, err := io.ReadAll(in)
	if err != nil {
		return err
	}
	j := &core.Job{
		Ctx:    ctx,
		In:     core.FromBytes(f.Name, "", data),
		Limits: core.Limits{ArchiveEntryBytes: maxSheetBytes, ArchiveTotalBytes: maxSheetBytes}.OrDefaults(),
	}
	if kind, _ := j.DetectArchive(); kind != core.KindXLSX {
		return errFormat
	}
	t := &table{file: f, yield: yield, aligned: true}
	warnings, err := office.ReadXLSXRows(j, f.chooseSheet, func(row int, cells []string) bool {
		return t.add(row, cells, false)
	})
	if e, ok := errors.AsType[*pipeline.Error](err); ok && !t.stopped {
		return errors.New(e.Message)
	}
	for _, w := range warnings {
		f.Note(w)
	}
	return t.finish(err)
}

func (f *File) chooseSheet(names []string) (int, error) {
	if f.Sheet == "" {
		if len(names) > 1 {
			f.Note(fmt.Sprintf("reading only the first of the sheets %q; choose another with --sheet", names))
		}
		return 0, nil
	}
	if i := slices.IndexFunc(names, func(name string) bool { return strings.EqualFold(name, f.Sheet) }); i >= 0 {
		return i, nil
	}
	return 0, fmt.Errorf("there is no sheet %q; the sheets are %q", f.Sheet, names)
}

// table names the cells of rows by their header.
type table struct {
	file    *File
	yield   func(Row) bool
	aligned bool       // a cell cannot have slipped into another column
	first   []tableRow // held back until the header is known
	header  []string
	stopped bool
}

type tableRow struct {
	line     int
	cells    []string // the last is not empty
	unclosed bool
}

func (t *table) add(line int, cells []string, unclosed bool) bool {
	width := 0
	for i, text := range cells {
		if cells[i] = strings.TrimSpace(strings.TrimSuffix(text, "\x1a")); cells[i] != "" { // DOS ends a file so
			width = i + 1
		}
	}
	switch r := (tableRow{line, cells[:width], unclosed}); {
	case width == 0:
	case t.header != nil:
		t.emit(r)
	default:
		if t.first = append(t.first, r); len(t.first) == headerRows {
			t.findHeader()
		}
	}
	return !t.stopped
}

func (t *table) finish(err error) error {
	if err == nil && t.header == nil && len(t.first) > 0 {
		t.findHeader()
	}
	return err
}

// findHeader skips titles and remarks, which are much narrower than most rows, and emits the rows that were held back.
func (t *table) findHeader() {
	counts, usual := make(map[int]int), 0
	for _, r := range t.first {
		if n := core.Filled(r.cells); n > 1 {
			counts[n]++
			if counts[n] >= counts[usual] {
				usual = n
			}
		}
	}
	at := slices.IndexFunc(t.first, func(r tableRow) bool { return 2*core.Filled(r.cells) > usual })
	if 2*at > len(t.first) { // one column, and a few rows that contain the separator
		at = 0
	}
	if t.header = t.first[at].cells; at > 0 {
		t.file.Note(fmt.Sprintf("using line %d as the header, and skipping the lines above it", t.first[at].line))
	}
	for _, name := range t.header {
		t.addColumn(strings.ToValidUTF8(core.Collapse(name), "?"))
	}
	for _, r := range t.first[at+1:] {
		t.emit(r)
	}
}

func (t *table) addColumn(name string) {
	for name == "" || slices.Contains(t.file.columns, name) {
		name = fmt.Sprintf("%s_%d", cmp.Or(name, "column"), len(t.file.columns)+1)
	}
	t.file.columns = append(t.file.columns, name)
}

func (t *table) emit(r tableRow) {
	if !t.stopped && !slices.Equal(r.cells, t.header) { // joined files repeat the header
		fields, err := t.fields(r)
		t.stopped = !t.yield(Row{Line: r.line, Fields: fields, Err: err})
	}
}

func (t *table) fields(r tableRow) (map[string]any, error) {
	switch {
	case r.unclosed:
		return nil, errors.New("a quotation mark is not closed")
	case len(r.cells) > len(t.header) && !t.aligned:
		return nil, fmt.Errorf("the row has %d fields, but the header has %d; quote values that contain the separator",
			len(r.cells), len(t.header))
	}
	fields := make(map[string]any, len(r.cells))
	for i, text := range r.cells {
		if i == len(t.file.columns) {
			t.addColumn("")
		}
		if !utf8.ValidString(text) {
			return nil, errNotUTF8
		}
		if text != "" {
			fields[t.file.columns[i]] = cell(core.FeedLines(strings.ReplaceAll(text, "\r\n", "\n")))
		}
	}
	return fields, nil
}
