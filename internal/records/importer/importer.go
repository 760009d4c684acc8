package importer

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/google/uuid"

	"granary.dev/granary/client"
	"granary.dev/granary/client/bodylimit"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/settings"
	"granary.dev/granary/internal/records"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// An import slows down in proportion to the server's backlog. The pause is capped, so that the import finishes
// even with a slow embedder.
const (
	freeBacklog     = 10_000
	pausePerPending = 100 * time.Microsecond
	maxImportPause  = 2 * time.Second
)

// importer is one run of an import.
type importer struct {
	Config
	report   Report
	moved    map[string]int // number of documents taken over from other batches, by batch
	repeated map[string]int // number of records rejected by a quota, by reason

	types             *storedTypes
	layouts           []settings.TableLayout
	target            *v1.KnowledgeBase
	stored            *catalog
	imported          *storedTable // by earlier imports of the file
	hasOtherDocuments bool         // the knowledge base has documents outside the batch
	forecast          *forecast    // in a dry run

	earlier       []*storedTable             // see [importer.continueTable]
	scales        map[string]kb.PercentScale // of the fields that have had a percentage
	keys          []*v1.ApiKey               // the public ones
	hasListedKeys bool
	bareNumbers   *bareNumbers

	// sharedBatch can also have the records of files with other id prefixes. It is the one that --batch names, or
	// the one that releases up to 0.4.0 named after the file alone.
	sharedBatch string

	lines  map[string]int  // line number by document id
	unsent []*v1.Record    // records for the next call
	size   client.CallSize // of unsent
	pause  time.Duration   // before the next call
}

// Run imports a file. Records that fail are no error. The report is never nil, and after an error says what was done.
func Run(ctx context.Context, cfg Config) (*Report, error) {
	im := &importer{
		Config:   cfg,
		moved:    make(map[string]int),
		repeated: make(map[string]int),
		types:    newStoredTypes(),
		scales:   make(map[string]kb.PercentScale),
		lines:    make(map[string]int),

		bareNumbers: newBareNumbers(),
	}

	err := im.run(ctx)
	im.noteCounts()
	if err == nil && im.report.Read+im.report.Deleted == 0 {
		err = &Error{Message: im.Name + " has no records"}
	}
	return &im.report, err
}

func (im *importer) run(ctx context.Context) error {
	if err := im.prepare(ctx); err != nil {
		return err
	}
	if im.UpdateMetadata {
		return im.updateAll(ctx)
	}

	plan, err := im.plan(ctx)
	if err != nil {
		return err
	}
	if im.DryRun {
		if im.forecast, err = im.newForecast(ctx); err != nil {
			return err
		}
	}

	return im.apply(ctx, plan)
}

// apply sends the records and prunes.
func (im *importer) apply(ctx context.Context, plan *importPlan) error {
	if plan.pruneFirst {
		if err := im.makeRoom(ctx, plan.missing); err != nil {
			return err
		}
	}

	scan := im.scan
	if im.IsStream && im.hasOtherDocuments {
		scan = im.scanStream
	}
	err := scan(ctx, func(e records.Entry) error { return im.add(ctx, e) })
	if err = cmp.Or(err, im.send(ctx)); err != nil {
		return err
	}

	if !plan.pruneFirst {
		if err := im.pruneAfterImport(ctx, plan.missing); err != nil {
			return err
		}
	}

	if im.Wait && !im.DryRun {
		return im.awaitProcessing(ctx)
	}
	return nil
}

func (im *importer) add(ctx context.Context, e records.Entry) error {
	if !im.admit(e) {
		return nil
	}
	if err := im.rescale(ctx, e); err != nil {
		return err
	}
	if err := im.keepStoredKeys(ctx, e.Record); err != nil {
		return err
	}

	if im.unsent = append(im.unsent, e.Record); im.size.Add(e.Record) {
		return im.send(ctx)
	}
	return nil
}

// admit counts and completes a record. It reports it as failed if it is invalid or its id is repeated.
func (im *importer) admit(e records.Entry) bool {
	im.report.Read++
	for _, name := range e.Omitted {
		im.report.Fields.Omitted[name]++
	}
	for _, name := range e.Unconverted {
		im.report.Fields.Unconverted[name]++
	}

	id := e.Record.GetDocumentId()
	switch first := im.lines[id]; {
	case first > 0 && len(im.report.Fields.ID) == 0:
		e.Problem = fmt.Sprintf("the record is the same as that on line %d", first)
	case first > 0:
		e.Problem = fmt.Sprintf("the id %s was already used on line %d", id, first)
	case id != "":
		im.lines[strings.Clone(id)] = e.Line // the id may be a substring of a large buffer
	}

	if e.Problem != "" {
		im.fail(Failure{Line: e.Line, ID: id, Message: e.Problem})
		return false
	}
	im.keepTexts(e)
	return true
}

// send upserts the records that have gathered.
func (im *importer) send(ctx context.Context) error {
	unsent := im.unsent
	if im.unsent, im.size = nil, (client.CallSize{}); len(unsent) == 0 {
		return nil
	}
	if im.DryRun {
		return im.predict(ctx, unsent)
	}

	if im.pause > 0 {
		if err := im.API.Sleep(ctx, im.pause); err != nil {
			return err
		}
	}

	return bodylimit.Split(unsent, func(part []*v1.Record) error { return im.upsert(ctx, part) })
}

// upsert makes one call, and counts its results.
func (im *importer) upsert(ctx context.Context, part []*v1.Record) error {
	req := &v1.BatchUpsertDocumentsRequest{
		Parent:    im.KB,
		Batch:     im.report.Batch,
		Records:   part,
		Reading:   records.ReadingProto(im.reading()),
		RequestId: uuid.NewString(),
	}
	res, err := call(ctx, im.API, im.API.Docs.BatchUpsertDocuments, req)
	if err != nil {
		return err
	}

	before := im.report.Created + im.report.Updated
	for i, result := range res.GetResults() {
		im.count(req.GetRecords()[i].GetDocumentId(), result)
	}

	if im.pause = 0; im.report.Created+im.report.Updated > before {
		im.pause = min(maxImportPause, time.Duration(res.GetPendingCount()-freeBacklog)*pausePerPending)
	}

	im.Observer.Progressed(&im.report, res.GetPendingCount())
	return nil
}

// awaitProcessing polls the batch's counts, which costs less than following several events for each record.
func (im *importer) awaitProcessing(ctx context.Context) error {
	for n := 0; ; n++ {
		req := &v1.ListDocumentsRequest{Parent: im.KB, Batch: im.report.Batch, PageSize: 1}
		res, err := call(ctx, im.API, im.API.Docs.ListDocuments, req)
		if err != nil {
			return err
		}

		counts := res.GetStateCounts()
		pending := sumCounts(counts)
		for _, state := range []string{"READY", "READY_EMPTY", "FAILED", "CANCELLED", "DELETING"} {
			pending -= counts[state]
		}

		switch {
		case pending == 0 && counts["FAILED"]+counts["CANCELLED"] == 0:
			return nil
		case pending == 0:
			return im.reportUnprocessed(ctx)
		}
		im.Observer.Progressed(&im.report, pending)
		if err := im.API.Sleep(ctx, client.Backoff(n/3)); err != nil {
			return err
		}
	}
}

func (im *importer) reportUnprocessed(ctx context.Context) error {
	states := []v1.DocumentState{
		v1.DocumentState_DOCUMENT_STATE_FAILED,
		v1.DocumentState_DOCUMENT_STATE_CANCELLED,
	}
	req := &v1.ListDocumentsRequest{Parent: im.KB, Batch: im.report.Batch, States: states}
	return im.API.listDocuments(ctx, req, func(id string, d *v1.Document) {
		if line := im.lines[id]; line > 0 {
			im.fail(Failure{line, id, d.GetError().GetReason(), cmp.Or(d.GetError().GetMessage(),
				"processing was cancelled")})
		}
	})
}
