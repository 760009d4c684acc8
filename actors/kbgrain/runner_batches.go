package kbgrain

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/ingest"
	"granary.dev/granary/actors/internal/ids"
	"granary.dev/granary/actors/sched"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/settings"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/search"
)

// A queue of small documents is processed in batches, each under one permit. See [ingest.Batch].
const (
	smallSource       = 16 << 10 // bytes
	longQueue         = 32       // documents from which batching starts
	maxBatchDocuments = 500
	maxBatchBytes     = 512 << 10
	// batchingTime is how long batching goes on after a batch, since batches themselves keep the queue short.
	batchingTime = time.Second
	// After a batch of lingerFrom documents, the next one starts batchLinger later at the earliest, unless it is half
	// full. Concurrent single uploads would otherwise make small batches, each with its own commits.
	lingerFrom  = 8
	batchLinger = 100 * time.Millisecond
)

// batchLimits returns the size of the next batch. Its commits cannot be interrupted, and those of a full one keep a core
// and the store's writer from other tenants for tens of milliseconds.
func (b *base) batchLimits() (documents int, bytes int64) {
	const besideNeighbors = 8

	if b.cfg.Queues.HasNeighbor(b.ID().Tenant) {
		return maxBatchDocuments / besideNeighbors, maxBatchBytes / besideNeighbors
	}
	return maxBatchDocuments, maxBatchBytes
}

// batcher is the part of the runner that forms batches and commits their results.
type batcher struct {
	runner   *runner
	chunking int             // running batches that begin with parsing
	bulk     int             // those of them that took documents of a bulk load
	until    time.Time       // see batchingTime
	linger   time.Time       // see batchLinger
	rejected map[string]bool // documents whose next run must be their own
}

// batchRun is a batch in progress. Each of its documents has a child that refers to it.
type batchRun struct {
	stage     kb.PendingStage
	permit    *sched.Permit
	documents []string
	bulk      bool // see batcher.bulk
	active    int  // documents that were not stopped
	ctx       context.Context
	cancel    context.CancelFunc
}

// drop takes a stopped document out of the batch. Embedding is cancelled for all, because it can take long, and an
// erasure waits for it. The others keep their progress.
func (run *batchRun) drop() {
	run.active--
	if run.active == 0 || run.stage != kb.PendingKeywordIndex {
		run.cancel()
	}
}

// accepts reports whether a document may join a batch. One that was running during a crash may not, so that the next
// crash is attributed to few documents. Nor may an archive, whose outcome changes its members.
func (b *batcher) accepts(d *kb.Document, n kb.PendingStage) bool {
	if d.PendingStage() != n { // also if d is nil
		return false
	}

	isStoredAndSmall := d.Source.Blob != "" && !d.Refetch && isSmall(d)
	hasOwnOptions := d.Chunking != nil || d.Trace != nil || d.Reread.Pending
	hadTrouble := d.Running || d.Crashes != 0 || d.Error != nil
	if !isStoredAndSmall || hasOwnOptions || hadTrouble {
		return false
	}

	return !b.rejected[d.ID] && b.runner.children[d.ID] == nil && !b.runner.kb.Documents.HasMembers(d.ID)
}

// isDue reports whether the first document of a queue should start a batch. A few single uploads overtake a bulk
// load in runs of their own.
func (b *batcher) isDue(d *kb.Document, n kb.PendingStage) bool {
	q := &b.runner.queue
	singles := q.LaneLen(n, ingest.LaneSingle)
	hasBulkLoad := b.bulk > 0 || q.LaneLen(n, ingest.LaneBulk) >= longQueue
	if hasBulkLoad && singles > 0 && singles < longQueue {
		return false
	}

	isBatching := q.StageLen(n) >= longQueue || b.chunking > 0 || b.runner.cfg.Now().Before(b.until)
	return isBatching && b.accepts(d, n)
}

// isFilling reports whether the next batch should wait, and grow meanwhile. The runner is then woken again.
func (b *batcher) isFilling(n kb.PendingStage) bool {
	r := b.runner
	if n != kb.PendingKeywordIndex || r.queue.StageLen(n) >= maxBatchDocuments/2 {
		return false
	}
	if b.chunking == 0 && r.cfg.Now().Before(b.linger) {
		r.tasks.wakeAt(b.linger)
		return true
	}
	return b.chunking > 0
}

// start begins a batch with the first documents of a queue. It returns false if there is no permit.
func (b *batcher) start(parent actor.Context, n kb.PendingStage) bool {
	r, run := b.runner, &batchRun{stage: n}
	run.ctx, run.cancel = context.WithCancel(r.tasks.ctx)
	if run.permit = r.acquirePermit(n, run.cancel); run.permit == nil {
		run.cancel()
		return false
	}
	context.AfterFunc(run.ctx, run.permit.Release)

	if n == kb.PendingKeywordIndex {
		b.chunking++
		if run.bulk = r.queue.LaneLen(n, ingest.LaneBulk) > 0; run.bulk {
			b.bulk++
		}
	}

	events := b.take(run)
	if n == kb.PendingKeywordIndex && run.active >= lingerFrom {
		b.linger = r.cfg.Now().Add(batchLinger)
	}
	r.host.record(events, func(err error) {
		if err == nil { // otherwise the activation ends
			b.launch(parent, run)
		}
	})
	return true
}

// take moves documents from the queue to the batch, and returns the events that start them.
func (b *batcher) take(run *batchRun) (events []kb.Event) {
	r := b.runner
	nextAttempt := ids.NewAttempts(r.scope())
	documents, bytes := r.batchLimits()
	chunks := r.cfg.Pipeline.ChunksPerBatch(r.cfg.Models.Of(r.kb).Ingest().Name())
	for ; run.active < documents && bytes > 0 && chunks > 0; run.active++ {
		id, _ := r.queue.Peek(run.stage)
		d := r.kb.Document(id)
		if !b.accepts(d, run.stage) {
			break
		}
		started, _ := r.kb.Documents.Start(id, nextAttempt()) // cannot fail for an accepted document
		r.queue.Pop(run.stage)
		r.addChild(id, &child{batch: run, run: r.runID(d, started[0].(*kb.DocumentStarted).Attempt)})
		if d.Chunked == 0 {
			r.cfg.Pipeline.ObserveStep(context.Background(), ingest.StepWait, d.Updated)
		}
		events, run.documents = append(events, started...), append(run.documents, id)
		bytes, chunks = bytes-d.Source.Size, chunks-d.Chunked
	}
	return events
}

// current returns a document if the batch is still its run, and otherwise nil.
func (b *batcher) current(run *batchRun, id string) *kb.Document {
	c, d := b.runner.children[id], b.runner.kb.Document(id)
	if c == nil || c.batch != run || d == nil || !d.Running || c.run != b.runner.runID(d, d.Attempt) {
		return nil
	}
	return d
}

// launch runs a batch whose start is committed.
func (b *batcher) launch(parent actor.Context, run *batchRun) {
	r := b.runner
	batch, job := ingest.Batch{Jobs: make([]ingest.Job, 0, run.active)}, r.newJob(nil, settings.Config{}, run.permit)
	job.Report = func(m any) {
		if s, ok := m.(*ingest.StageReport); ok && s.State == kb.StateEmbedding {
			r.tasks.post(func() { b.reportWait(run, *s) })
		}
	}

	var attempts []string
	for _, id := range run.documents {
		if job.Doc = b.current(run, id); job.Doc != nil {
			batch.Jobs, attempts = append(batch.Jobs, job), append(attempts, job.Doc.Attempt)
		}
	}
	if len(attempts) == 0 {
		b.finish(run, batch, ingest.BatchResult{}, nil)
		return
	}

	// If the batch crashes, this result remains, in which all documents are rejected.
	result := ingest.BatchResult{Outcomes: make([]ingest.Outcome, len(batch.Jobs))}
	var err error

	task := ingest.Task{Lead: &job, Attempts: attempts, Run: func(ctx context.Context) { result, err = batch.Run(ctx) }}
	r.tasks.spawn(run.ctx, parent, task, func(crash error) { b.finish(run, batch, result, cmp.Or(crash, err)) })
}

// reportWait shows a wait for the rate limit on each document.
func (b *batcher) reportWait(run *batchRun, s ingest.StageReport) {
	for _, id := range run.documents {
		if d := b.current(run, id); d != nil {
			s.RunID = b.runner.runID(d, d.Attempt)
			b.runner.receiveReport(&s)
		}
	}
}

// finish commits the outcomes of a batch together.
func (b *batcher) finish(run *batchRun, batch ingest.Batch, result ingest.BatchResult, err error) {
	r, cancelled := b.runner, run.ctx.Err() != nil
	run.permit.Release()
	run.cancel()
	if b.until = r.cfg.Now().Add(batchingTime); run.stage == kb.PendingKeywordIndex {
		b.chunking--
	}
	if run.bulk {
		b.bulk--
	}

	if errors.Is(err, storeapi.ErrFenced) {
		r.Tell(&grain.FenceLost{Fence: r.Fence()})
		return
	}
	if err != nil && !cancelled {
		r.Log().Warn("a batch failed; processing its documents one by one", "documents", len(batch.Jobs), "error", err)
	}

	var events []kb.Event
	for i, outcome := range result.Outcomes {
		if d := b.current(run, batch.Jobs[i].Doc.ID); d != nil && r.isOpen() {
			if outcome.Stage == ingest.BatchRejected && !cancelled {
				b.rejected[d.ID] = true
			}
			events = b.appendOutcome(events, d, &batch.Jobs[i], outcome, result.Segment)
		}
	}
	r.host.record(events, nil)
}

// appendOutcome appends the events that a run of its own would have caused for a document.
func (b *batcher) appendOutcome(
	events []kb.Event,
	d *kb.Document,
	job *ingest.Job,
	o ingest.Outcome,
	s *search.Segment,
) []kb.Event {
	r, model := b.runner, job.Model.Name()
	if o.Stage != ingest.BatchRejected && d.Chunked == 0 {
		if r.cfg.Allows(kb.FeatureFrontMatter) {
			events = append(events, r.kb.Documents.SetFrontMatter(d.ID, o.FrontMatter)...)
		}
		events = append(events, &kb.DocumentChunked{
			ID:      d.ID,
			Version: d.Version,
			Attempt: d.Attempt,
			Chunks:  o.Chunks,
			Model:   model,
			Content: o.Content,
		})
	}
	if o.Stage == ingest.BatchIndexed {
		r.index.AddSegment(d.Attempt, model, s)
		return append(events, &kb.DocumentIndexed{
			ID:      d.ID,
			Version: d.Version,
			Attempt: d.Attempt,
			Chunks:  o.Chunks,
			Model:   model,
			Vectors: job.Vectors,
			Content: o.Content,
		})
	}
	if o.Stage == ingest.BatchChunked && d.StageAfterChunking() == kb.PendingVectors {
		r.index.AddSegment(d.Attempt, "", s)
	}
	return append(events, &kb.DocumentPaused{ID: d.ID, Version: d.Version})
}

// isSmall allows for the vectors in a list of chunks, which take far more bytes than its text.
func isSmall(d *kb.Document) bool {
	return d.Source.Size <= smallSource || kb.MayHaveVectors(d.MediaType) && d.Source.Size <= 4*smallSource
}
