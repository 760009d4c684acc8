package kbtables

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/settings"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/pipeline/tablequery"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

const (
	maxFileBytes     = 64 << 20 // of all files of one request
	recordsPerSource = 1000
	maxListedSources = 100
)

var errFilesTooLarge = &tablequery.Error{
	Limit:   true,
	Message: fmt.Sprintf("The files are larger than %d MiB together.", maxFileBytes>>20),
}

// loader sends the contents of some entries to the engine.
type loader struct {
	*Reader
	entries []*entry
	maxRows int // of a table of records; 0: all

	// What the request reads of wide records.
	columns     []string
	allColumns  bool
	sourceBytes int64 // that are left

	// The documents that were sent.
	listed []*granaryv1.CountedDocument
	count  int
}

func (l *loader) load(ctx context.Context, send func(tablequery.Source) error) error {
	remaining := int64(maxFileBytes)
	var tables []*recordTable
	for _, e := range l.entries {
		if e.file == nil {
			tables = append(tables, &recordTable{entry: e, layouts: l.layoutsOf(e)})
			continue
		}

		data, err := l.readBlob(ctx, e.file.blob, remaining)
		if err != nil {
			return err
		}
		remaining -= int64(len(data))

		l.list(l.Docs.Get(e.file.id))
		f := &tablequery.File{MediaType: e.file.mediaType, Data: data}
		if err := send(tablequery.Source{Table: e.name, File: f, Layouts: l.layoutsOf(e)}); err != nil {
			return err
		}
	}

	if len(tables) == 0 {
		return nil
	}
	return l.loadRecords(ctx, tables, send)
}

func (l *loader) readBlob(ctx context.Context, id string, maxBytes int64) ([]byte, error) {
	body, info, err := l.Blobs.OpenBlob(ctx, l.Tenant, id)
	if errors.Is(err, storeapi.ErrNotFound) {
		return nil, grain.ErrChanged
	}
	if err != nil {
		return nil, err
	}
	defer func() { _ = body.Close() }()

	if info.Size > maxBytes {
		return nil, errFilesTooLarge
	}
	return io.ReadAll(body)
}

// recordTable buffers the records of a table.
type recordTable struct {
	*entry
	layouts  []settings.TableLayout
	buffered [][]tablequery.Field
	loaded   int

	wide      []wideRow
	wideBytes int64
}

// buffer adds a document to a table.
func (l *loader) buffer(t *recordTable, d *kb.Document) {
	row := l.fieldsOf(d, t.entry)
	t.buffered = append(t.buffered, row)
	t.loaded++

	if !isWide(d) {
		l.noteLongFields(d, t.entry)
	} else if l.lacksColumns(row) {
		l.requestSource(t, d)
	}
}

func (l *loader) flush(ctx context.Context, t *recordTable, send func(tablequery.Source) error) error {
	if err := l.completeRows(ctx, t); err != nil {
		return err
	}

	records := t.buffered
	t.buffered = nil
	return send(tablequery.Source{
		Table:      t.name,
		Records:    records,
		Layouts:    t.layouts,
		KeepTotals: t.batch == "",
		FromSheet:  sheetBatch.MatchString(t.batch),
	})
}

// loadRecords fills all tables in one pass over the documents.
func (l *loader) loadRecords(ctx context.Context, tables []*recordTable, send func(tablequery.Source) error) error {
	err := l.scan(ctx, func(d *kb.Document) error {
		isUsed := false
		for _, t := range tables {
			isFull := l.maxRows > 0 && t.loaded == l.maxRows
			if !isSearchable(d) || isFull || !t.has(d) {
				continue
			}

			isUsed = true
			l.buffer(t, d)
			if len(t.buffered) == recordsPerSource || t.wideBytes >= sourceBytesPerRead {
				if err := l.flush(ctx, t, send); err != nil {
					return err
				}
			}
		}

		if isUsed {
			l.list(d)
		}
		return nil
	})
	if err != nil {
		return err
	}

	for _, t := range tables {
		if err := l.flush(ctx, t, send); err != nil { // also creates an empty table
			return err
		}
	}
	return nil
}

// noteLongFields collects the fields that a record's row lacks, because metadata cannot hold their values.
func (r *Reader) noteLongFields(d *kb.Document, table *entry) {
	const maxFields = 16

	for name := range strings.SplitSeq(d.Live.Fields.TextFields, "\n") {
		isNew := name != "" && !slices.Contains(table.longFields, name)
		if isNew && !r.hidesField(name) && len(table.longFields) < maxFields {
			table.longFields = append(table.longFields, name)
		}
	}
}

func (r *Reader) hidesField(key string) bool { return r.HidesField != nil && r.HidesField(key) }

func (l *loader) list(d *kb.Document) {
	l.count++
	if len(l.listed) < maxListedSources {
		l.listed = append(l.listed, &granaryv1.CountedDocument{
			Document:    wire.DocumentName(l.KB, d.ID),
			DisplayName: d.SearchName(&d.Live.Content),
			Title:       d.Live.Title,
			Version:     d.Live.Version,
		})
	}
}

var fieldTypes = map[kb.ValueType]tablequery.Type{
	kb.ValueNumber:  tablequery.Number,
	kb.ValueBoolean: tablequery.Boolean,
	kb.ValueList:    tablequery.List,
}

// fieldsOf returns a document as a row. Its own properties start with an underscore, unlike the usual metadata.
func (r *Reader) fieldsOf(d *kb.Document, table *entry) []tablequery.Field {
	fields := []tablequery.Field{
		{Name: tablequery.IDColumn, Text: d.ID},
		{Name: tablequery.TitleColumn, Text: d.SearchName(&d.Live.Content)},
	}
	if table.batch == "" {
		fields = append(fields, tablequery.Field{Name: "_type", Text: d.Live.MediaType})
	}
	if date := d.OwnDate(&d.Live.Content); !date.IsZero() {
		fields = append(fields, tablequery.Field{Name: "_date", Text: kb.TimeText(date)})
	}

	for _, key := range slices.Sorted(maps.Keys(d.Metadata)) {
		if !r.hidesField(key) {
			typ := d.Types[key]
			fields = append(fields, tablequery.Field{
				Name:     key,
				Text:     d.Metadata[key],
				Type:     fieldTypes[typ.Unmarked()],
				IsMerged: typ.IsMerged(),
				Scale:    typ.Scale(),
			})
		}
	}
	return fields
}
