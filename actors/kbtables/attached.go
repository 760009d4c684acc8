package kbtables

import (
	"cmp"
	"context"

	"granary.dev/granary/internal/domain/attachment"
	"granary.dev/granary/internal/pipeline/parse/core"
	"granary.dev/granary/internal/pipeline/tablequery"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// Attached shows the spreadsheets that a user has attached as tables, with the engine and the limits of stored ones.
// A query reads nothing of a knowledge base. Its errors for the caller are *apierror.Error.
type Attached struct{ Engine Engine }

// Describe describes the tables of some files, each of which has a Table.
func (a Attached) Describe(
	ctx context.Context,
	tenant string,
	files []*attachment.File,
) (*granaryv1.ListTablesResponse, error) {
	found, err := a.run(ctx, tenant, tablequery.Request{}, entriesOf(files))
	if err != nil {
		return nil, err
	}
	if found.Error != nil {
		return nil, queryError(found.Error, nil)
	}

	out := &granaryv1.ListTablesResponse{OtherTables: found.Others, Notes: found.Notes, Warnings: found.Warnings}
	for _, t := range found.Tables {
		out.Tables = append(out.Tables, tableProto(t))
	}
	return out, nil
}

// Query runs a query over the tables of the same files, and also returns those of them that it names.
func (a Attached) Query(
	ctx context.Context,
	tenant string,
	files []*attachment.File,
	req *granaryv1.QueryTablesRequest,
) (_ *granaryv1.QueryTablesResponse, read []*attachment.File, _ error) {
	entries := entriesOf(files)
	named := selectForQuery(entries, tablequery.ParseStatement(req.GetSql()))

	found, err := a.run(ctx, tenant, queryOf(req), named)
	if err != nil {
		return nil, nil, err
	}
	if found.Error != nil {
		return nil, nil, queryError(found.Error, entries)
	}

	for _, e := range named {
		read = append(read, e.attached)
	}
	return resultProto(found), read, nil
}

func (a Attached) run(
	ctx context.Context,
	tenant string,
	req tablequery.Request,
	entries []*entry,
) (*tablequery.Response, error) {
	sources := func(send func(tablequery.Source) error) error {
		for _, e := range entries {
			f := &tablequery.File{MediaType: e.attached.Table.MediaType, Data: e.attached.Table.Data}
			if err := send(tablequery.Source{Table: e.name, File: f}); err != nil {
				return err
			}
		}
		return nil
	}
	return a.Engine.QueryTables(ctx, tenant, tablequery.Job{Request: req, Sources: sources})
}

func entriesOf(files []*attachment.File) (entries []*entry) {
	for _, f := range files {
		entries = append(entries, &entry{name: cmp.Or(core.Collapse(f.Name), f.ID), attached: f})
	}
	makeNamesUnique(entries)
	return entries
}
