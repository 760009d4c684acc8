package kbtables

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/settings"
	"granary.dev/granary/internal/pipeline/parse/core"
	"granary.dev/granary/internal/pipeline/tablequery"
	"granary.dev/granary/internal/records"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// Declarations returns the declarations without those of hidden files, each with the name that its table has now.
func Declarations(
	all []kb.TableDeclaration,
	docs kb.View,
	hides func(*kb.Document) bool,
) (visible []*granaryv1.TableDeclaration) {
	for _, d := range all {
		name := d.Name
		if d.Document != "" {
			file := docs.Get(d.Document)
			if file == nil || hides(file) {
				continue
			}
			name = strings.TrimSuffix(nameOfFile(file)+"/"+d.Layout.Sheet, "/")
		}

		visible = append(visible, &granaryv1.TableDeclaration{
			Table:          name,
			DocumentId:     d.Document,
			Sheet:          d.Layout.Sheet,
			HeaderRow:      int32(d.Layout.HeaderRow),
			HeaderRowCount: int32(d.Layout.HeaderRowCount),
			NoHeader:       d.Layout.NoHeader,
			ColumnTypes:    d.Layout.Types,
			Totals:         d.Layout.Totals,
			FooterRowCount: int32(d.Layout.FooterRowCount),
			NoTotals:       d.Layout.NoTotals,
		})
	}
	return visible
}

func nameOfFile(d *kb.Document) string { return cmp.Or(core.Collapse(d.Name), d.ID) }

// layoutsOf returns what is declared about a file or a table of records, the oldest first.
func (r *Reader) layoutsOf(e *entry) (layouts []settings.TableLayout) {
	for _, d := range r.Declarations {
		switch {
		case e.file == nil && e.isBatchOf(d.GetTable()):
			l := records.LayoutOf(d)
			l.Sheet = ""
			layouts = append(layouts, l)
		case e.file == nil:
		case d.GetDocumentId() == e.file.id, d.GetDocumentId() == "" && tablequery.IsWithin(d.GetTable(), e.file.name):
			layouts = append(layouts, records.LayoutWithin(d, e.file.name))
		}
	}
	return layouts
}

// isBatchOf reports whether an entry has the records that an import of a file or sheet makes.
func (e *entry) isBatchOf(table string) bool {
	return strings.EqualFold(e.batch, records.BatchID(strings.ReplaceAll(table, "/", " ")))
}

// sheetBatch matches the batches that are named after a spreadsheet. Nothing else says where records came from.
var sheetBatch = regexp.MustCompile(`(?i)\.(?:csv|tsv|tab|xls[xm])\b`)

// Check completes a declaration with its file, and rejects it if it does not fit that.
func (r *Reader) Check(ctx context.Context, d *granaryv1.TableDeclaration) (*granaryv1.DeclareTableResponse, error) {
	d = proto.CloneOf(d)
	d.Table, d.DocumentId, d.Sheet = core.Collapse(d.GetTable()), "", ""
	if err := records.LayoutOf(d).Check(); err != nil {
		return nil, apierror.InvalidField("declaration", "is invalid: "+err.Error())
	}
	if d.GetTable() == "" || strings.EqualFold(d.GetTable(), documentsTable) {
		return nil, apierror.InvalidField("declaration.table", "must name a file, a sheet or a batch of records")
	}

	entries, err := r.catalog(ctx, nil)
	if err != nil {
		return nil, err
	}
	e := resolve(entries, d)

	out := &granaryv1.DeclareTableResponse{Declaration: d}
	switch {
	case records.LayoutOf(d).IsEmpty():
		return out, nil
	case e == nil:
		out.Notes = []string{fmt.Sprintf("There is no table %s yet. The declaration applies to a file of that name "+
			"once it is added or imported.", tablequery.Quote(d.GetTable()))}
		return out, nil
	case e.file == nil:
		out.Notes = notesOnRecords(e, d)
		return out, nil
	}
	return out, r.try(ctx, e, d)
}

// notesOnRecords says what a declaration does to existing records. It may describe their next import, so nothing in
// it is an error.
func notesOnRecords(e *entry, d *granaryv1.TableDeclaration) (notes []string) {
	fields := slices.Collect(maps.Keys(e.shape.fields))
	for _, name := range slices.Sorted(maps.Keys(d.GetColumnTypes())) {
		if !slices.ContainsFunc(fields, func(field string) bool { return strings.EqualFold(field, name) }) {
			notes = append(notes, fmt.Sprintf("The first records have no field %s.", tablequery.Quote(name)))
		}
	}
	return append(notes, "Queries use the types and the texts of totals at once. "+
		"To change the records themselves, or the scale of their numbers, import their file again with --prune.")
}

// resolve returns the entry that a declaration is about, or nil, and names it in the declaration. A file and the
// records of the same name share the file's declaration.
func resolve(entries []*entry, d *granaryv1.TableDeclaration) *entry {
	name := d.GetTable()
	at := slices.IndexFunc(entries, func(e *entry) bool { return strings.EqualFold(name, e.name) })
	if at < 0 {
		at = slices.IndexFunc(entries, func(e *entry) bool {
			return e.file != nil && tablequery.IsWithin(name, e.name) || e.isBatchOf(name)
		})
	}
	if at < 0 {
		return nil
	}

	e := entries[at]
	if e.file == nil {
		files := keep(entries, func(other *entry) bool { return other.file != nil && e.isBatchOf(other.file.name) })
		if len(files) > 0 {
			d.Table, d.DocumentId = files[0].file.name, files[0].file.id
			return files[0]
		}
		if !e.isBatchOf(name) { // it was numbered
			d.Table = e.batch
		}
		return e
	}

	d.Sheet = records.LayoutWithin(d, e.name).Sheet
	d.Table, d.DocumentId = strings.TrimSuffix(e.file.name+"/"+d.GetSheet(), "/"), e.file.id
	return e
}

// try reads a file with only one declaration.
func (r *Reader) try(ctx context.Context, e *entry, d *granaryv1.TableDeclaration) error {
	trial := *r
	trial.Declarations = []*granaryv1.TableDeclaration{d}

	found, err := trial.run(ctx, tablequery.Request{}, &loader{Reader: &trial, entries: []*entry{e}})
	if err == nil && len(found.Misfits) > 0 {
		return apierror.InvalidField("declaration", "does not fit the file: "+strings.Join(found.Misfits, " "))
	}
	return err
}
