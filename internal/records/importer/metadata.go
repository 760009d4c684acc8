package importer

import (
	"cmp"
	"context"
	"slices"

	"github.com/google/uuid"

	"granary.dev/granary/client"
	"granary.dev/granary/client/bodylimit"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/records"
	"granary.dev/granary/internal/typedmeta"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// checkMetadataOnly rejects a mapping with fields that --update-metadata cannot change.
func checkMetadataOnly(m *records.Mapping) error {
	if len(m.ID) == 0 {
		return usageErrorf("--update-metadata needs the field that identifies a record; name it with --id")
	}

	roles := []struct {
		flag   string
		fields []string
	}{{"title", m.Title}, {"text", m.Text}, {"date", m.Date}, {"access", m.Access}, {"vector", m.Vector}}
	for _, role := range roles {
		if len(role.fields) > 0 {
			return usageErrorf(`--update-metadata cannot change the %s, which is in the field %q; `+
				`leave the field out with --ignore, or pass --%[1]s "" to store it as metadata`, role.flag, role.fields[0])
		}
	}
	return nil
}

// updateAll sets the fields of each row as metadata of its document.
func (im *importer) updateAll(ctx context.Context) error {
	var unsent []*v1.MetadataUpdate
	var size client.CallSize
	flush := func() error {
		updates := unsent
		unsent = nil
		size = client.CallSize{}
		return im.sendUpdates(ctx, updates)
	}

	isFirst, isExamined := true, false
	err := im.scan(ctx, func(e records.Entry) error {
		// Any plain number may replace a percentage, so the first record's table is always looked up.
		needsTable := isFirst && e.Problem == "" || len(e.Written)+len(e.Percents) > 0
		if needsTable && !isExamined {
			var err error
			if isExamined, err = im.observeTableOf(ctx, e.Record.GetDocumentId()); err != nil {
				return err
			}
		}
		isFirst = false

		if !im.admit(e) {
			return nil
		}
		if err := im.rescale(ctx, e); err != nil {
			return err
		}

		// An update comes without a reading, so each number says its scale itself.
		r := e.Record
		for key, v := range r.GetTypedMetadata() {
			v.Merged = slices.Contains(r.GetMergedKeys(), key)
			if scale := im.scales[key]; scale != kb.ScaleText {
				v.PercentScale = string(scale)
			}
		}

		unsent = append(unsent, &v1.MetadataUpdate{DocumentId: r.GetDocumentId(), SetMetadata: r.GetTypedMetadata()})
		if size.Add(r) {
			return flush()
		}
		return nil
	})
	return cmp.Or(err, flush())
}

func (im *importer) sendUpdates(ctx context.Context, updates []*v1.MetadataUpdate) error {
	if len(updates) == 0 {
		return nil
	}
	if im.DryRun {
		return im.predictUpdates(ctx, updates)
	}
	return bodylimit.Split(updates, func(part []*v1.MetadataUpdate) error { return im.update(ctx, part) })
}

// update makes one call, and counts its results.
func (im *importer) update(ctx context.Context, updates []*v1.MetadataUpdate) error {
	req := &v1.BatchUpdateDocumentsRequest{Parent: im.KB, Updates: updates, RequestId: uuid.NewString()}
	res, err := call(ctx, im.API, im.API.Docs.BatchUpdateDocuments, req)
	if err != nil {
		return err
	}

	for i, result := range res.GetResults() {
		im.count(updates[i].GetDocumentId(), result)
	}
	return nil
}

// predictUpdates counts the results that the server would return for updates.
func (im *importer) predictUpdates(ctx context.Context, updates []*v1.MetadataUpdate) error {
	for _, update := range updates {
		id := update.GetDocumentId()
		d, err := im.stored.get(ctx, id)
		switch {
		case err != nil:
			return err
		case d == nil:
			im.fail(Failure{im.lines[id], id, apierror.ReasonDocumentNotFound, "there is no document " + id})
		case d.hasMetadata(typedmeta.ToStored(nil, update.GetSetMetadata())):
			im.report.Unchanged++
		default:
			im.report.Updated++
		}
	}
	return nil
}
