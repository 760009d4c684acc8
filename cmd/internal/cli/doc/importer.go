package doc

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"granary.dev/granary/client"
	"granary.dev/granary/cmd/internal/cli/cmdutil"
	"granary.dev/granary/cmd/internal/cli/output"
	"granary.dev/granary/cmd/internal/cli/resource"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/records"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// An import slows down in proportion to the server's backlog. The pause is capped, so that the import finishes
// even with a slow embedder.
const (
	freeBacklog     = 10_000
	pausePerPending = 100 * time.Microsecond
	maxImportPause  = 2 * time.Second
)

// importer is one run of "granary doc import".
type importer struct {
	importOptions
	importReport
	session        *cmdutil.Session
	out            *output.Printer
	bar            *output.ByteBar
	stdin          io.Reader
	kb, path, name string
	access         *granaryv1.AccessRule // for all records

	lines  map[string]int      // line number by document id
	unsent []*granaryv1.Record // records for the next call
	size   client.CallSize     // of unsent
	pause  time.Duration       // before the next call
}

func (im *importer) run(ctx context.Context) (err error) {
	im.lines = make(map[string]int)
	im.moved = make(map[string]int)
	im.repeated = make(map[string]int)
	im.reported = time.Now()

	var missing []string
	if im.prune {
		if missing, err = im.findMissing(ctx); err != nil {
			return err
		}
	}

	err = im.scan(ctx, func(row records.Row) error { return im.add(ctx, row) })
	if err = cmp.Or(err, im.send(ctx)); err == nil {
		err = im.remove(ctx, missing)
	}
	if err == nil && im.wait && !im.dryRun {
		err = im.awaitProcessing(ctx)
	}
	return im.finish(err)
}

func (im *importer) add(ctx context.Context, row records.Row) error {
	im.Read++
	r, err := im.Fields.Record(row)
	id := r.GetDocumentId()
	switch first := im.lines[id]; {
	case first > 0 && len(im.Fields.ID) == 0:
		err = fmt.Errorf("the record is the same as that on line %d", first)
	case first > 0:
		err = fmt.Errorf("the id %s was already used on line %d", id, first)
	case id != "":
		im.lines[strings.Clone(id)] = row.Line // the id may be a substring of a large buffer
	}
	if err != nil {
		im.fail(recordFailure{Line: row.Line, ID: id, Message: err.Error()})
		return nil
	}

	r.MediaType, r.Access = im.mediaType, cmp.Or(r.GetAccess(), im.access)
	if im.unsent = append(im.unsent, r); im.size.Add(r) {
		return im.send(ctx)
	}
	return nil
}

func (im *importer) send(ctx context.Context) error {
	req := &granaryv1.BatchUpsertDocumentsRequest{
		Parent:    im.kb,
		Batch:     im.Batch,
		Records:   im.unsent,
		RequestId: cmdutil.RequestID(),
	}
	if im.unsent, im.size = nil, (client.CallSize{}); len(req.GetRecords()) == 0 || im.dryRun {
		return nil
	}

	if im.pause > 0 {
		if err := im.session.Sleep(ctx, im.pause); err != nil {
			return err
		}
	}

	res, err := cmdutil.CallWithRetry(ctx, im.session, im.session.Docs.BatchUpsertDocuments, req)
	if err != nil {
		return err
	}

	before := im.Created + im.Updated
	for i, result := range res.GetResults() {
		im.count(req.GetRecords()[i].GetDocumentId(), result)
	}

	if im.pause = 0; im.Created+im.Updated > before {
		im.pause = min(maxImportPause, time.Duration(res.GetPendingCount()-freeBacklog)*pausePerPending)
	}

	im.showProgress(res.GetPendingCount())
	return nil
}

// findMissing returns the ids of the batch's documents that the file lacks. It runs first, so that the wrong file changes nothing.
func (im *importer) findMissing(ctx context.Context) (missing []string, err error) {
	ids, all, unreadable := make(map[string]bool), 0, 0
	if err := im.scan(ctx, func(row records.Row) error {
		if r, _ := im.Fields.Record(row); r != nil {
			ids[strings.Clone(r.GetDocumentId())] = true
		} else {
			unreadable++
		}
		clear(im.Fields.Omitted) // the second scan counts them
		return nil
	}); err != nil {
		return nil, err
	}

	err = im.eachDocument(ctx, nil, func(id string, d *granaryv1.Document) {
		if d.GetState() == granaryv1.DocumentState_DOCUMENT_STATE_DELETING {
			return
		}
		all++
		if !ids[id] {
			missing = append(missing, id)
		}
	})
	switch {
	case err != nil || im.force || len(missing) == 0:
	case kb.IsMassLoss(len(missing), all):
		return nil, &cmdutil.Failure{
			Message: fmt.Sprintf("nothing was changed: this would delete %d of the %d documents of the batch %s",
				len(missing), all, im.Batch),
			Notes: []string{"check the file and its id field; to import anyway, pass --force"},
		}
	case unreadable > 0:
		im.notef("note: keeping %s that may belong to unreadable records; fix those, or pass --force",
			output.Plural(len(missing), "document"))
		return nil, nil
	}

	return missing, err
}

func (im *importer) eachDocument(
	ctx context.Context,
	states []granaryv1.DocumentState,
	visit func(id string, d *granaryv1.Document),
) error {
	req := &granaryv1.ListDocumentsRequest{Parent: im.kb, Batch: im.Batch, States: states, PageSize: maxBatchDocuments}
	for page, err := range cmdutil.Pages(ctx, im.session, im.session.Docs.ListDocuments, req) {
		if err != nil {
			return err
		}
		for _, d := range page.GetDocuments() {
			visit(resource.DocID(d.GetName()), d)
		}
	}
	return nil
}

func (im *importer) remove(ctx context.Context, missing []string) error {
	missing = slices.DeleteFunc(missing, func(id string) bool { return im.lines[id] > 0 }) // the file may have changed
	if im.dryRun {
		im.Deleted = len(missing)
		return nil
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

// awaitProcessing polls the batch's counts, which costs less than following several events for each record.
func (im *importer) awaitProcessing(ctx context.Context) error {
	for n := 0; ; n++ {
		res, err := cmdutil.CallWithRetry(
			ctx,
			im.session,
			im.session.Docs.ListDocuments,
			&granaryv1.ListDocumentsRequest{Parent: im.kb, Batch: im.Batch, PageSize: 1},
		)
		if err != nil {
			return err
		}
		counts, pending := res.GetStateCounts(), int64(0)
		for state, count := range counts {
			if !resource.IsTerminal(granaryv1.DocumentState(granaryv1.DocumentState_value["DOCUMENT_STATE_"+state])) {
				pending += count
			}
		}
		switch {
		case pending == 0 && counts["FAILED"]+counts["CANCELLED"] == 0:
			return nil
		case pending == 0:
			return im.reportUnprocessed(ctx)
		}
		im.showProgress(pending)
		if err := im.session.Sleep(ctx, client.Backoff(n/3)); err != nil {
			return err
		}
	}
}

func (im *importer) reportUnprocessed(ctx context.Context) error {
	states := []granaryv1.DocumentState{
		granaryv1.DocumentState_DOCUMENT_STATE_FAILED,
		granaryv1.DocumentState_DOCUMENT_STATE_CANCELLED,
	}
	return im.eachDocument(ctx, states, func(id string, d *granaryv1.Document) {
		if line := im.lines[id]; line > 0 {
			im.fail(recordFailure{line, id, d.GetError().GetReason(), cmp.Or(d.GetError().GetMessage(),
				"processing was cancelled")})
		}
	})
}
