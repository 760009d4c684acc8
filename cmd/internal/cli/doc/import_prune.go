package doc

import (
	"context"
	"fmt"
	"slices"

	"granary.dev/granary/client"
	"granary.dev/granary/cmd/internal/cli/cmdutil"
	"granary.dev/granary/cmd/internal/cli/output"
	"granary.dev/granary/cmd/internal/cli/resource"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/records"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// planPruning decides which documents to delete, and whether that must precede the import.
func (im *importer) planPruning(ctx context.Context, plan *importPlan) error {
	missing, all, err := im.findMissing(ctx, plan.ids)
	switch {
	case err != nil || len(missing) == 0:
		return err
	case im.force:
	case kb.IsMassLoss(len(missing), all):
		return &cmdutil.Failure{
			Message: fmt.Sprintf("nothing was changed: this would delete %d of the %d documents of the batch %s",
				len(missing), all, im.Batch),
			Notes: []string{"check the file and its id field; to import anyway, pass --force"},
		}
	case plan.unreadable > 0:
		im.notef("note: keeping %s that may belong to unreadable records; fix those, or pass --force",
			output.Plural(len(missing), "document"))
		return nil
	}

	limit := im.target.GetDocumentLimit()
	peak := im.stored.total + plan.additions
	plan.missing = missing
	plan.pruneFirst = plan.additions > 0 && peak > limit

	final := peak - int64(len(missing)) - im.target.GetDocumentCounts()["DELETING"]
	if plan.pruneFirst && final > limit {
		return &cmdutil.Failure{
			Reason: apierror.ReasonDocumentLimit,
			Message: fmt.Sprintf("nothing was changed: the knowledge base would have %d documents, and its limit is %d",
				final, limit),
			Notes: []string{"delete documents or ask an operator to raise the limit"},
		}
	}
	return nil
}

// findMissing returns the documents of earlier imports of the file that are not among ids, and counts all of them.
func (im *importer) findMissing(ctx context.Context, ids map[string]bool) (missing []string, all int, err error) {
	// A file without records has no mapping.
	mapping := im.Fields
	if mapping == nil {
		mapping = &records.Mapping{IDPrefix: im.idPrefix}
	}

	for _, batch := range im.batches() {
		err := im.eachDocument(ctx, batch, nil, func(id string, d *granaryv1.Document) {
			isOwn := batch != im.sharedBatch || mapping.HasIDPrefix(d)
			if !isOwn || d.GetState() == granaryv1.DocumentState_DOCUMENT_STATE_DELETING {
				return
			}

			all++
			if !ids[id] {
				missing = append(missing, id)
			}
		})
		if err != nil {
			return nil, 0, err
		}
	}
	return missing, all, nil
}

// makeRoom deletes documents and waits until they are erased, because they count toward the limit until then.
func (im *importer) makeRoom(ctx context.Context, ids []string) error {
	if err := im.remove(ctx, ids); err != nil || im.dryRun {
		return err
	}

	req := &granaryv1.GetKnowledgeBaseRequest{Name: im.kb}
	for attempt := 0; ; attempt++ {
		res, err := cmdutil.CallWithRetry(ctx, im.session, im.session.KBs.GetKnowledgeBase, req)
		if err != nil {
			return err
		}

		deleting := res.GetKnowledgeBase().GetDocumentCounts()["DELETING"]
		if deleting == 0 {
			return nil
		}

		im.showProgress(deleting)
		if err := im.session.Sleep(ctx, client.Backoff(attempt)); err != nil {
			return err
		}
	}
}

// pruneAfterImport deletes documents, unless a quota has rejected records that may be their replacements.
func (im *importer) pruneAfterImport(ctx context.Context, ids []string) error {
	ids = slices.DeleteFunc(ids, func(id string) bool { return im.lines[id] > 0 }) // the file may have changed
	if len(ids) > 0 && len(im.repeated) > 0 && !im.force {
		im.notef("note: keeping %s, because a limit rejected records; to prune anyway, pass --force and import again",
			output.Plural(len(ids), "document"))
		return nil
	}

	return im.remove(ctx, ids)
}

func (im *importer) remove(ctx context.Context, missing []string) error {
	if im.dryRun {
		im.Deleted = len(missing)
		return im.predictRemoval(ctx, missing)
	}

	for ids := range slices.Chunk(missing, maxBatchDocuments) {
		req := &granaryv1.BatchDeleteDocumentsRequest{Parent: im.kb, RequestId: cmdutil.RequestID()}
		for _, id := range ids {
			req.Names = append(req.Names, resource.DocName(im.kb, id))
		}
		res, err := cmdutil.CallWithRetry(ctx, im.session, im.session.Docs.BatchDeleteDocuments, req)
		if err != nil {
			return err
		}
		im.Deleted += len(ids) - len(res.GetMissing())
	}

	return nil
}
