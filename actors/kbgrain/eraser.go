package kbgrain

import (
	"context"
	"fmt"
	"slices"
	"time"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/ingest"
	"granary.dev/granary/actors/internal/storeio"
	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/actors/kbindex"
	"granary.dev/granary/actors/retrieval"
	"granary.dev/granary/internal/domain/answertext"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
)

const (
	// eraseBatch is how many documents are erased at a time, so that a knowledge base whose documents expire by
	// the thousand does not starve others.
	eraseBatch = 64
	// A batch of small documents grows up to these bounds, because its commits would cost more than its rows.
	maxEraseBatch      = 256
	maxEraseBatchBytes = 4 << 20
	// maxRedactAhead is how many waiting documents are redacted with a batch. A redaction's cost hardly depends on
	// their number, so a mass deletion should need few.
	maxRedactAhead = 8192
	// snapshotPoll is the interval between checks whether an index snapshot has been saved.
	snapshotPoll = 100 * time.Millisecond
	// Deletions that come within burstGap of each other share a rewrite of the stored index, which waits up to
	// maxBurstWait for the last one.
	burstGap     = 100 * time.Millisecond
	maxBurstWait = 3 * time.Second
)

// eraser erases deleted documents and deleted knowledge bases, and signs the erasure receipts. Each erasure has
// three steps: count the data and commit the counts, remove and redact it, and commit the end with the receipt. The
// next activation repeats an interrupted step, so the receipt always has the counts of the first attempt.
type eraser struct {
	part
	host      recorder
	index     *kbindex.Manager
	collector *collector
	quota     *storageQuota
	redactor  *redactor
	registrar *registrar
	searchLog *searchLog
	notifier  *notifier
	replicas  *replicator
	waiters   *waiters

	queue         []deletion // if the activation ends first, the wake-up row brings them back
	counted       []deletion // by an earlier activation, which did not finish their removal
	erasing       bool       // a batch of documents is in progress
	awaited       int        // writes that wait for an erasure
	droppedChunks int64      // that were in the index when the knowledge base was deleted

	batchBegan   time.Time
	lastDeletion time.Time
}

// deletion is a document that waits to be erased.
type deletion struct {
	id      string
	created int64 // tells it from a later document with the same id
	cached  int64 // chunks that it had in this activation's index
}

func (e *eraser) isErasing() bool { return e.erasing }

// eraseDeleted queues a document whose deletion was just committed. before is its state until then.
func (e *eraser) eraseDeleted(id string, before *kb.Document) {
	var cached int64
	if e.index.Loaded() && retrieval.IsSearchable(before) {
		cached = int64(before.Live.Chunks)
	}
	e.queue = append(e.queue, deletion{id: id, created: before.CreatedSeq, cached: cached})
	e.lastDeletion = time.Now()
	e.startBatch()
}

// requeue queues the documents that earlier activations did not finish erasing.
func (e *eraser) requeue(docs []*kb.Document) {
	for _, d := range docs {
		if d.Deletion().Counts != nil {
			e.counted = append(e.counted, deletion{id: d.ID, created: d.CreatedSeq})
		} else {
			e.queue = append(e.queue, deletion{id: d.ID, created: d.CreatedSeq})
		}
	}
}

func (e *eraser) startBatch() {
	if !e.erasing && len(e.queue)+len(e.counted) > 0 {
		e.erasing, e.batchBegan = true, time.Now()
		e.takeBatch()
	}
}

// takeBatch counts nothing while garbage or counted documents are left. They would make a vector look shared,
// and no receipt would include it.
func (e *eraser) takeBatch() {
	switch {
	case !e.collector.isClean():
		e.collector.whenClean(e.takeBatch)
	case len(e.counted) > 0:
		batch := e.counted
		e.counted = nil
		e.removeBatch(batch)
	default:
		n := e.nextBatchSize()
		batch := e.queue[:n:n]
		e.queue = e.queue[n:]
		e.countBatch(batch)
	}
}

// nextBatchSize returns how many documents from the start of the queue are erased together.
func (e *eraser) nextBatchSize() int {
	var bytes int64
	candidates := e.queue[:min(len(e.queue), maxEraseBatch)]
	for n, next := range candidates {
		if d := e.kb.Document(next.id); d != nil {
			bytes += d.Source.Size
		}
		if n >= eraseBatch && bytes > maxEraseBatchBytes {
			return n
		}
	}
	return len(candidates)
}

// stillDeleting returns the documents of a batch that are still being deleted, without duplicates. There are none
// once the knowledge base is deleted, because its erasure takes them over.
func (e *eraser) stillDeleting(batch []deletion) []*kb.Document {
	if e.kb.Phase() != kb.PhaseActive {
		return nil
	}

	var out []*kb.Document
	seen := make(map[string]bool, len(batch))
	for _, b := range batch {
		d := e.kb.Document(b.id)
		if d != nil && d.CreatedSeq == b.created && d.State == kb.StateDeleting && !seen[b.id] {
			seen[b.id] = true
			out = append(out, d)
		}
	}
	return out
}

func (e *eraser) countBatch(batch []deletion) {
	scope, docs := e.scope(), e.stillDeleting(batch)
	cached := make(map[string]int64, len(batch))
	for _, b := range batch {
		cached[b.id] = max(cached[b.id], b.cached) // a sweep may have queued it again
	}
	var events []kb.Event
	e.tasks.run(func(ctx context.Context) (err error) {
		events, err = e.countDocuments(ctx, scope, docs, cached)
		return err
	}, func(err error) {
		if err != nil {
			e.tasks.retryCleanup("failed to count the documents to erase; will retry", err, func() {
				e.countBatch(batch)
			})
			return
		}
		if len(events) == 0 || e.kb.Phase() != kb.PhaseActive || e.kb.UID() != scope.UID {
			e.removeBatch(batch)
			return
		}
		e.host.record(events, func(err error) {
			if err == nil {
				e.removeBatch(batch)
			}
		})
	})
}

// countDocuments runs off the mailbox. A vector that several of the documents share is counted with the last one.
func (e *eraser) countDocuments(
	ctx context.Context,
	scope storeapi.Scope,
	docs []*kb.Document,
	cached map[string]int64,
) ([]kb.Event, error) {
	var events []kb.Event
	var attempts []string
	var owners []*kb.ErasureCounts // of each attempt
	for _, d := range docs {
		del := d.Deletion()
		if del.Counts != nil {
			continue
		}

		ev := &kb.DocumentErasing{
			ID:     d.ID,
			Counts: kb.ErasureCounts{Documents: 1, Blobs: int64(len(del.Garbage.Blobs)), CachedChunks: cached[d.ID]},
		}
		events = append(events, ev)
		for _, attempt := range del.Garbage.Attempts {
			attempts = append(attempts, attempt)
			owners = append(owners, &ev.Counts)
		}
	}
	if len(attempts) == 0 {
		return events, nil
	}

	if err := e.cfg.Pipeline.Runs.Wait(ctx, ingest.MatchAttempts(scope, attempts)); err != nil {
		return nil, err
	}
	rows, err := e.cfg.Chunks.CountAttempts(ctx, scope, attempts)
	if err != nil {
		return nil, err
	}

	for i, n := range rows {
		owners[i].Chunks += int64(n.Chunks)
		owners[i].Vectors += int64(n.Vectors)
	}
	return events, nil
}

func (e *eraser) removeBatch(batch []deletion) {
	retry := func() { e.removeBatch(batch) }

	// A receipt states that nothing is left, which includes previous versions and leftovers of earlier activations.
	if !e.collector.isClean() {
		e.collector.whenClean(retry)
		return
	}
	scope, fence, external, activatedAt := e.scope(), e.Fence(), e.kb.Generations.UsesVectorStore(), e.activatedAt
	filled := storeio.FilledByAll(&e.kb.Generations)
	var garbage kb.Garbage
	var ids []string
	for _, d := range e.stillDeleting(batch) {
		ids = append(ids, d.ID)
		del := d.Deletion()
		garbage.Attempts = append(garbage.Attempts, del.Garbage.Attempts...)
		garbage.Blobs = append(garbage.Blobs, del.Garbage.Blobs...)
	}
	e.tasks.run(func(ctx context.Context) error {
		err := e.collector.remove(ctx, scope, garbage)
		if err == nil && len(ids) > 0 {
			err = e.eraseAnswers(ctx, scope.Tenant, citedNames(fence.Identity.ID, ids)...)
		}
		if err == nil && external && len(ids) > 0 {
			err = e.erasePoints(ctx, scope, activatedAt, filled, ids)
		}
		return err
	}, func(err error) {
		if err != nil {
			e.tasks.retryCleanup("documents not erased yet; will retry", err, retry)
			return
		}
		e.unindexBatch(batch)
	})
}

// unindexBatch removes a batch from the stored index. That includes documents without chunks, because a cancelled
// version was searchable by keyword.
func (e *eraser) unindexBatch(batch []deletion) {
	retry := func() { e.unindexBatch(batch) }
	if !slices.ContainsFunc(e.stillDeleting(batch), e.index.MayStore) {
		e.purgeBatch(batch)
		return
	}

	// A save that began before a deletion may be about to store its document.
	if e.waitsForMore() || e.index.InterruptSave() {
		e.tasks.after(snapshotPoll, retry)
		return
	}

	// A rewrite costs about as much for one document as for many, so it takes all that wait.
	var all []kbindex.Deleted
	for _, d := range slices.Concat(batch, e.counted, e.queue) {
		all = append(all, kbindex.Deleted{ID: d.id, CreatedSeq: d.created})
	}

	e.tasks.begin()
	e.index.Erase(all, func(err error) {
		e.tasks.finish(func() {
			if err != nil {
				e.tasks.retryCleanup("documents not erased from the index yet; will retry", err, retry)
				return
			}
			e.purgeBatch(batch)
		})
	})
}

// waitsForMore reports whether the rewrite of the stored index should wait for further deletions.
func (e *eraser) waitsForMore() bool {
	// A single deletion has no later one in the queue, so it is not delayed.
	isBurst := len(e.queue) > 0 && time.Since(e.lastDeletion) < burstGap && time.Since(e.batchBegan) < maxBurstWait
	return e.awaited == 0 && (isBurst && e.index.IsCostlyToRewrite() || e.index.IsPacingErasures())
}

// purgeBatch removes the bytes that the store still has of a batch's sources, and of replaced indexes.
func (e *eraser) purgeBatch(batch []deletion) {
	id := e.ID()
	e.tasks.run(func(ctx context.Context) error { return e.cfg.Store.PurgeDeleted(ctx, id) }, func(err error) {
		if err != nil {
			e.tasks.retryCleanup("documents not erased yet; will retry", err, func() { e.purgeBatch(batch) })
			return
		}
		e.redactBatch(batch)
	})
}

// redactBatch finishes a batch once the store no longer describes its documents.
func (e *eraser) redactBatch(batch []deletion) {
	if !slices.ContainsFunc(e.stillDeleting(batch), e.redactor.isPending) {
		e.awaitReplicas(batch)
		return
	}

	ahead := e.queue[:min(len(e.queue), maxRedactAhead)]
	e.redactor.redact(e.stillDeleting(slices.Concat(batch, ahead)), func(err error) {
		if err != nil {
			e.tasks.retryCleanup("documents not erased yet; will retry", err, func() { e.redactBatch(batch) })
			return
		}
		e.redactBatch(batch)
	})
}

// awaitReplicas finishes a batch once its documents have left the replicas too.
func (e *eraser) awaitReplicas(batch []deletion) {
	var revision int64
	for _, d := range e.stillDeleting(batch) {
		revision = max(revision, d.Deletion().Seq)
	}
	e.replicas.whenApplied(revision, func() { e.finishBatch(batch) })

	// Only the receipts wait. A replica that is loading must not keep later documents in the store.
	e.erasing = false
	e.startBatch()
}

// finishBatch commits the end of the erased documents together with their receipts.
func (e *eraser) finishBatch(batch []deletion) {
	var events []kb.Event
	var receipts []storeapi.Receipt
	for _, d := range e.stillDeleting(batch) {
		e.redactor.forget(d)
		e.index.Forget(d)
		ev := &kb.DocumentDeleted{ID: d.ID}
		del := d.Deletion()
		if p, err := e.signReceipt(wire.DocumentName(e.ID().ID, d.ID), d.ID, &del); err != nil {
			e.Log().Error("failed to sign the erasure receipt", "document", d.ID, "error", err)
		} else {
			ev.Receipt = kb.ReceiptPrefix + p.Name
			receipts = append(receipts, p)
		}
		events = append(events, ev)
	}
	if len(events) > 0 {
		e.host.recordWith(events, func(w *grain.Write) { w.Receipts = receipts }, func(err error) {
			if err == nil {
				e.cfg.counts.erasedDocuments.Add(int64(len(events)))
			}
		})
	}
}

// citedNames returns the names by which an answer can cite some documents.
func citedNames(knowledgeBase string, ids []string) (names []string) {
	for _, id := range ids {
		names = append(names, wire.DocumentName(knowledgeBase, id))
	}
	return append(names, answertext.AnyDocument(wire.KBName(knowledgeBase)))
}

// eraseAnswers erases the stored answers that cite some documents or a knowledge base. It runs off the mailbox.
func (e *eraser) eraseAnswers(ctx context.Context, tenant string, resources ...string) error {
	return answertext.Store{Entries: e.cfg.TTLStore, Tenant: tenant}.EraseCiting(ctx, resources...)
}

// erasePoints removes the vectors of some documents from the external store, or all vectors if documents is nil.
// It runs off the mailbox. It first waits until any write of an earlier owner has arrived or timed out.
func (e *eraser) erasePoints(
	ctx context.Context,
	scope storeapi.Scope,
	activatedAt time.Time,
	filled storeio.Filled,
	documents []string,
) error {
	store, err := storeio.RequireVectorStore(e.cfg.Vectors)
	if err != nil {
		return err
	}
	if !e.cfg.SingleNode {
		if err := grain.Sleep(ctx, activatedAt.Add(storeapi.VectorWriteTime).Sub(e.cfg.Now())); err != nil {
			return err
		}
	}

	return e.verifyAround(ctx, scope, filled, func() error {
		if documents == nil {
			return store.EraseScopePoints(ctx, scope)
		}
		return store.EraseDocumentPoints(ctx, scope, documents)
	})
}

// signReceipt returns the receipt of a finished erasure. document is empty for the whole knowledge base.
func (e *eraser) signReceipt(target, document string, erasure *kb.Erasure) (storeapi.Receipt, error) {
	r := kb.Receipt{
		Target:       target,
		UID:          e.kb.UID(),
		Tenant:       e.ID().Tenant,
		RequestedBy:  erasure.By,
		RequestTime:  erasure.At.UTC(),
		CompleteTime: e.cfg.Now(),
		Reason:       kb.ErasedByRequest,
		Node:         e.cfg.Node,
	}
	r.Restricted = e.kb.Document(document).Access() != nil || document == "" && e.kb.Access.InUse()
	if erasure.Expired {
		r.Reason, r.RequestedBy = kb.ErasedExpired, grain.System.Principal
	}
	if erasure.Counts != nil {
		r.Counts = *erasure.Counts
	}
	if document == "" {
		r.Counts.Events = e.kb.EventCount()
	}
	id := kb.ReceiptID(r.Tenant, r.UID, document, erasure.Seq)
	if document != "" {
		mark := kb.ReceiptIDPrefix(r.Tenant, target)
		id = mark + id[len(mark):]
	}
	r.Name = kb.ReceiptPrefix + id
	body, err := kb.SealReceipt(e.cfg.ReceiptKey, r)
	if err != nil {
		return storeapi.Receipt{}, fmt.Errorf("receipt of %s: %w", target, err)
	}
	return storeapi.Receipt{Name: id, KnowledgeBase: e.ID().ID, Time: r.CompleteTime, Body: body}, nil
}
