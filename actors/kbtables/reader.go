package kbtables

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/pipeline/tablequery"
	"granary.dev/granary/internal/search/filter"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

const (
	queryTime      = 10 * time.Second
	defaultMaxRows = 100

	maxDescribed     = 5       // files and tables of records in one list
	maxDescribedRows = 100_000 // of a table of records
	maxListedNames   = 100
	maxNamesInError  = 20
)

// Engine runs jobs where their time and memory are limited.
type Engine interface {
	QueryTables(ctx context.Context, tenant string, job tablequery.Job) (*tablequery.Response, error)
}

// BlobOpener is the part of [storeapi.BlobStore] that a [Reader] uses.
type BlobOpener interface {
	OpenBlob(ctx context.Context, tenant, id string) (io.ReadCloser, storeapi.BlobInfo, error)
	ReadBlobs(ctx context.Context, tenant string, ids []string) (map[string][]byte, error)
}

// Reader serves one request. Its errors for the caller are *apierror.Error.
type Reader struct {
	Tenant, KB string
	Docs       kb.View
	Hides      func(*kb.Document) bool
	HidesField func(key string) bool // of metadata; nil: none
	Filter     *filter.Filter        // of the request and of the caller's token; nil: none

	Declarations []*granaryv1.TableDeclaration // see [Declarations]

	Blobs  BlobOpener
	Engine Engine
}

// List describes the first tables that a call selects, and names the others.
func (r *Reader) List(ctx context.Context, call *nodev1.ListTables) (*granaryv1.ListTablesResponse, error) {
	out := &granaryv1.ListTablesResponse{}

	// Many questions come to knowledge bases without tables, and need no scan.
	mayBeTable := func(sample *kb.Document) bool {
		return isSpreadsheet(sample) || sample.IsRecord() || sample.Batch != ""
	}
	if call.GetQuestion() != "" && r.Docs.Count(mayBeTable) == 0 {
		return out, nil
	}

	entries, err := r.catalog(ctx, call.GetDocumentIds())
	if err != nil {
		return nil, err
	}

	all := entries
	name := strings.TrimSpace(call.GetRequest().GetTable())
	described := len(entries) - 1 // the table of all documents only on request
	switch {
	case call.GetQuestion() != "":
		entries = selectForQuestion(entries, call.GetQuestion())
		described = len(entries)
	case name != "":
		entries = selectByName(entries, name)
		described = len(entries)
	}
	described = min(described, maxDescribed)

	if err := r.describe(ctx, entries[:described], name, out); err != nil {
		return nil, err
	}

	warnings, remarks := notesOnRelated(entries[:described], all)
	out.Notes = slices.Concat(out.GetNotes(), warnings, remarks)
	out.Warnings = append(out.Warnings, warnings...)

	others := append(out.GetOtherTables(), namesOf(entries[described:])...)
	out.OtherTables = others[:min(len(others), maxListedNames)]
	out.UnlistedCount = int32(len(others) - len(out.GetOtherTables()))
	return out, nil
}

// describe adds tables to a list. If they exceed a limit, it only names them.
func (r *Reader) describe(ctx context.Context, entries []*entry, only string, out *granaryv1.ListTablesResponse) error {
	if len(entries) == 0 {
		return nil
	}

	found, err := r.run(
		ctx,
		tablequery.Request{Only: only},
		&loader{
			Reader:      r,
			entries:     entries,
			maxRows:     maxDescribedRows,
			allColumns:  true,
			sourceBytes: maxDescribedSourceBytes,
		},
	)
	if err != nil {
		return err
	}
	if found.Error != nil {
		out.OtherTables = namesOf(entries)
		out.Notes = []string{
			"The tables are too large to describe at once. Name one, or query it with SELECT * and LIMIT.",
		}
		return nil
	}

	out.OtherTables, out.Warnings = found.Others, found.Warnings
	out.Notes = slices.Concat(found.Notes, notesOn(entries, func(string) bool { return true }))
	for _, t := range found.Tables {
		at := slices.IndexFunc(entries, func(e *entry) bool { return e.file == nil && e.name == t.Name })
		if at >= 0 && entries[at].rows > maxDescribedRows {
			out.Notes = append(out.Notes, fmt.Sprintf("The statistics of %s cover only its first %d rows.",
				tablequery.Quote(t.Name), t.RowCount))
			t.RowCount = entries[at].rows
		}
		out.Tables = append(out.Tables, tableProto(t))
	}
	return nil
}

// Query runs a query over the tables that it names.
func (r *Reader) Query(ctx context.Context, req *granaryv1.QueryTablesRequest) (*granaryv1.QueryTablesResponse, error) {
	if strings.TrimSpace(req.GetSql()) == "" {
		return nil, queryError(&tablequery.Error{Message: "The query is empty."}, nil)
	}

	entries, err := r.catalog(ctx, nil)
	if err != nil {
		return nil, err
	}
	statement := tablequery.ParseStatement(req.GetSql())
	named := selectForQuery(entries, statement)

	l := &loader{Reader: r, entries: named, sourceBytes: maxSourceBytes}
	l.columns, l.allColumns = statement.Columns()
	found, err := r.run(ctx, queryOf(req), l)
	if err != nil {
		return nil, err
	}
	if found.Error != nil {
		return nil, queryError(found.Error, entries)
	}

	warnings, remarks := notesOnRelated(named, keep(entries, func(e *entry) bool { return !statement.Names(e.name) }))
	warnings = append(warnings, notesOn(named, statement.MayRead)...)

	out := resultProto(found)
	out.Notes = slices.Concat(warnings, found.Notes, remarks)
	out.Warnings = slices.Concat(warnings, found.Warnings)
	out.Documents, out.DocumentCount = l.listed, int64(l.count)
	return out, nil
}

func queryOf(req *granaryv1.QueryTablesRequest) tablequery.Request {
	return tablequery.Request{
		SQL:     req.GetSql(),
		MaxRows: int(cmp.Or(req.GetMaxRows(), defaultMaxRows)),
		Timeout: queryTime,
	}
}

func resultProto(found *tablequery.Response) *granaryv1.QueryTablesResponse {
	out := &granaryv1.QueryTablesResponse{
		Columns:  found.Columns,
		Rows:     rowsProto(found.Rows),
		RowCount: int64(found.RowCount),
		Notes:    found.Notes,
		Warnings: found.Warnings,
	}
	for _, t := range found.Tables {
		out.Tables = append(out.Tables, tableProto(t))
	}
	return out
}

func (r *Reader) run(ctx context.Context, req tablequery.Request, l *loader) (*tablequery.Response, error) {
	found, err := r.Engine.QueryTables(ctx, r.Tenant, tablequery.Job{
		Request: req,
		Sources: func(send func(tablequery.Source) error) error { return l.load(ctx, send) },
	})
	if errors.Is(err, errFilesTooLarge) {
		return &tablequery.Response{Error: errFilesTooLarge}, nil
	}
	return found, err
}

// notesOn reports the documents of tables whose newest content is missing, and the columns that lack values.
func notesOn(entries []*entry, isRead func(column string) bool) (notes []string) {
	for _, e := range entries {
		name := tablequery.Quote(e.name)
		for _, field := range e.longFields {
			if isRead(field) {
				notes = append(
					notes,
					fmt.Sprintf("%s lacks the long values of %s, so conditions on that field miss rows. "+
						"Only a search finds them.", name, tablequery.Quote(field)),
				)
			}
		}

		if e.incomplete > 0 {
			notes = append(notes, fmt.Sprintf("%s is too large to read whole, so some records lack their long texts "+
				"and all but their first %d fields: %d.", name, kb.MaxMetadata, e.incomplete))
		}

		switch {
		case e.unready > 0:
			notes = append(notes, fmt.Sprintf(
				"%s lacks the documents that are still being processed or have failed: %d.", name, e.unready))
		case e.file != nil && e.file.isOutdated:
			notes = append(notes, name+" has a newer version that is still being processed or has failed.")
		}
	}
	return notes
}

func queryError(failure *tablequery.Error, entries []*entry) error {
	if failure.Limit {
		return apierror.Errorf(apierror.CodeFailedPrecondition, apierror.ReasonSQLLimit, "%s", failure.Message)
	}

	message := failure.Message
	if failure.NoTable {
		names := namesOf(entries[:min(len(entries), maxNamesInError)])
		for i, name := range names {
			names[i] = tablequery.Quote(name)
		}
		if more := len(entries) - len(names); more > 0 {
			names = append(names, fmt.Sprintf("and %d more", more))
		}
		message += " The tables and workbooks are " + strings.Join(names, ", ") + ". Keep the double quotes."
	}
	return apierror.Errorf(apierror.CodeInvalidArgument, apierror.ReasonSQLInvalid, "%s", message)
}

func namesOf(entries []*entry) (names []string) {
	for _, e := range entries {
		names = append(names, e.name)
	}
	return names
}

func tableProto(t tablequery.Table) *granaryv1.Table {
	out := &granaryv1.Table{Name: t.Name, RowCount: int64(t.RowCount), SampleRows: rowsProto(t.Sample)}
	for _, c := range t.Columns {
		column := &granaryv1.TableColumn{
			Name:          c.Name,
			Type:          string(c.Type),
			Unit:          c.Unit,
			EmptyCount:    int64(c.Empty),
			DistinctCount: int64(c.Distinct),
			Min:           c.Min,
			Max:           c.Max,
			Sum:           c.Sum,
		}
		for _, v := range c.Values {
			column.Values = append(column.Values, &granaryv1.TableValue{Value: v.Value, Count: int64(v.Count)})
		}
		out.Columns = append(out.Columns, column)
	}
	return out
}

func rowsProto(rows [][]string) (out []*granaryv1.TableRow) {
	for _, cells := range rows {
		out = append(out, &granaryv1.TableRow{Cells: cells})
	}
	return out
}
