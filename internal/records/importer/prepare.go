package importer

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	"connectrpc.com/connect/v2"

	"granary.dev/granary/internal/domain/settings"
	"granary.dev/granary/internal/records"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// prepare checks and completes the options.
func (im *importer) prepare(ctx context.Context) error {
	if err := im.validate(); err != nil {
		return err
	}

	table := strings.TrimSpace(im.Name + " " + im.Sheet)
	im.report.Batch = records.BatchID(cmp.Or(im.Batch, strings.TrimSpace(table+" "+im.IDPrefix)))
	im.sharedBatch = records.BatchID(cmp.Or(im.Batch, table))

	req := &v1.GetKnowledgeBaseRequest{Name: im.KB}
	res, err := call(ctx, im.API, im.API.KBs.GetKnowledgeBase, req)
	if err != nil {
		return err
	}

	im.target = res.GetKnowledgeBase()
	im.stored = newCatalog(im.API, im.target, im.HasID)
	if im.Roles.Vector == nil && !settings.IsExternalModel(im.model()) {
		im.Roles.Vector = []string{}
	}

	if err := im.findLayouts(ctx); err != nil {
		return err
	}
	return im.findImported(ctx)
}

// findLayouts fetches what is declared about the file and its batch.
func (im *importer) findLayouts(ctx context.Context) error {
	for _, name := range slices.Compact([]string{im.Name, im.report.Batch}) {
		req := &v1.ListTableDeclarationsRequest{KnowledgeBase: im.KB, Table: name}
		res, err := call(ctx, im.API, im.API.Docs.ListTableDeclarations, req)
		if connect.CodeOf(err) == connect.CodeUnimplemented { // by a server of an earlier release
			return nil
		}
		if err != nil {
			return err
		}

		for _, d := range res.GetDeclarations() {
			layout := records.LayoutWithin(d, name)
			if name != im.Name {
				layout.Sheet = im.Sheet // a batch is one table
			}

			// A longer name may also be that of a file in a folder.
			if strings.EqualFold(d.GetTable(), name) || d.GetDocumentId() == "" || d.GetSheet() != "" {
				im.layouts = append(im.layouts, layout)
			}
		}
	}
	return nil
}

// model returns the embedding model of the knowledge base.
func (im *importer) model() string {
	return im.target.GetEffectiveConfig().GetConfig().GetEmbedding().GetModel()
}

// sendsFields reports whether records are sent as JSON objects. A server takes them once its upgrade is finished.
func (im *importer) sendsFields() bool {
	return im.target.GetEffectiveConfig().GetConfig().GetFields() != nil && im.MediaType == "" && !im.UpdateMetadata
}

// findImported fetches the first documents of earlier imports of the file, and counts those of its batch.
func (im *importer) findImported(ctx context.Context) error {
	for _, batch := range im.batches() {
		table, err := im.lookAt(ctx, batch)
		if err != nil {
			return err
		}

		if batch == im.report.Batch {
			im.hasOtherDocuments = table.size < im.stored.total
		}
		if im.imported = table; len(table.documents) > 0 {
			break
		}
	}

	im.continueTable(im.imported)
	return nil
}

// batches returns the batches that can have records of the file.
func (im *importer) batches() []string {
	return slices.Compact([]string{im.report.Batch, im.sharedBatch})
}

// scan reads the file, and calls each for every record until that fails. The first scan reports the mapping.
func (im *importer) scan(ctx context.Context, each func(records.Entry) error) error {
	sink := records.Sink{
		Note:  func(string) {},
		Begin: func(*records.Mapping) error { return nil },
		Add: func(e records.Entry) error {
			if e.Problem == "" {
				e.Record.MediaType = im.MediaType
				e.Record.Access = cmp.Or(e.Record.GetAccess(), im.Access)
			}
			return each(e)
		},
	}
	if im.report.Fields == nil {
		sink.Note, sink.Begin = im.Observer.Note, im.setMapping
	}

	err := im.Convert(ctx, records.Options{
		Name:         im.Name,
		Encoding:     im.Encoding,
		Sheet:        im.Sheet,
		IDPrefix:     im.IDPrefix,
		Dialect:      im.Dialect,
		Layouts:      im.layouts,
		Roles:        im.Roles,
		SendsFields:  im.sendsFields(),
		MetadataOnly: im.UpdateMetadata,
		Reading:      im.imported.reading,
		Imported:     im.imported.documents,
	}, sink)
	if failure, ok := errors.AsType[*records.FileError](err); ok {
		return &Error{Message: failure.Message, IsUsage: failure.IsUsage}
	}
	return err
}
