package kbindex

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/search"
)

const (
	backfillDelay     = 2 * time.Second        // between a change and the pass that follows it
	backfillPoll      = 200 * time.Millisecond // between checks whether the CPUs are free
	backfillKeepAlive = 30 * time.Second       // between messages that keep the grain active during a long document
	backfillBatch     = 32                     // chunks whose vectors share a commit; a crash loses at most these
)

// nodeBackfills is what the rescoring backfills of a node share.
type nodeBackfills struct {
	turn    *semaphore.Weighted // admits one document at a time to the rescoring model
	running atomic.Int64
}

// backfillState tracks the rescoring backfill of an index.
type backfillState struct {
	running bool
	failed  atomic.Bool
	rerun   bool     // the index has changed since the running pass began
	skipped sync.Map // attempts with no text that the rescoring model supports
}

// backfill is one pass that embeds documents with the rescoring model, using idle CPU time only. It stores each vector
// in a row before the index gets it. Its methods run off the mailbox, except attach, finishHandOver and finish.
type backfill struct {
	m         *Manager
	ix        *index
	rows      *loader   // reads and writes the store
	handsOver bool      // it first gives rows to the vectors that the index has
	attached  int       // documents that received their vectors
	lastAlive time.Time // when it last kept the grain active
}

// startBackfill schedules a pass. If one is running, another follows it.
func (m *Manager) startBackfill() {
	ix := m.serving
	if ix == nil || !ix.ready || m.servingModel().Rescorer == nil {
		return
	}
	if ix.backfill.running {
		ix.backfill.rerun = true
		return
	}
	ix.backfill.running, ix.backfill.rerun = true, false

	engine := ix.engine
	b := &backfill{
		m:         m,
		ix:        ix,
		rows:      &loader{cfg: m.cfg, model: m.servingModel(), scope: m.scope(), fence: m.core.Fence()},
		handsOver: m.needsHandOver(ix),
		lastAlive: time.Now(),
	}

	m.backfills.running.Add(1)
	go func() {
		defer m.backfills.running.Add(-1)
		b.run(m.ctx, engine)
		m.sendOptional(b.finish)
	}()
}

func (b *backfill) finish() {
	b.ix.backfill.running = false
	switch {
	case b.m.serving != b.ix:
	case b.ix.backfill.rerun:
		b.m.startBackfill()
	case b.attached >= minChangesToSave:
		b.m.Save(func() {})
	}
}

func (b *backfill) run(ctx context.Context, engine *search.Index) {
	if engine.View().HasLegacyTerms() {
		return // the renewal starts a new pass
	}

	if b.handsOver {
		if err := b.handOver(ctx, engine.View()); err != nil {
			b.fail(ctx, "failed to store the rescoring vectors of an earlier release", "error", err)
			return
		}
	}

	if grain.Sleep(ctx, backfillDelay) != nil {
		return
	}
	view := engine.View()
	for d := range b.ix.Docs.View().Where(b.ix.isRescorable) {
		if _, skip := b.ix.backfill.skipped.Load(d.Live.Attempt); skip || view.HasRescoringVectors(d.ID) ||
			!b.ix.isCurrent(d) {
			continue
		}

		// The rows of a document that has changed meanwhile may be gone.
		if err := b.embedDocument(ctx, d); err != nil && b.ix.isCurrent(d) {
			b.fail(ctx, "failed to embed a document with the rescoring model", "document", d.ID, "error", err)
			return
		}
	}
}

// fail records why a pass ends early, unless its index has ended too.
func (b *backfill) fail(ctx context.Context, message string, args ...any) {
	if ctx.Err() == nil && !b.ix.IsRetired() {
		b.ix.backfill.failed.Store(true)
		b.m.core.Log().Warn(message, args...)
	}
}

// embedDocument gives a document its vectors. A node does this for one document at a time, which bounds the memory
// that backfills use.
func (b *backfill) embedDocument(ctx context.Context, d *kb.Document) error {
	if err := b.m.backfills.turn.Acquire(ctx, 1); err != nil {
		return err
	}
	defer b.m.backfills.turn.Release(1)
	if err := b.awaitIdleCPU(ctx); err != nil {
		return err
	}

	// Earlier passes, earlier versions and other documents may have left vectors for the same text.
	chunks, err := b.rows.readChunks(ctx, d)
	if err != nil {
		return err
	}
	known, err := b.rows.readRescoringRows(ctx, chunks)
	if err != nil {
		return err
	}

	for some := range slices.Chunk(chunks, backfillBatch) {
		computed, err := b.embedChunks(ctx, d, some, known)
		if err := cmp.Or(b.store(ctx, computed, d), err); err != nil {
			return err
		}
	}
	if len(known) == 0 {
		b.ix.backfill.skipped.Store(d.Live.Attempt, nil)
		return nil
	}

	doc, err := b.rows.withVectors(ctx, d, chunks, known)
	if err != nil {
		return err
	}
	s, err := search.BuildSegment([]search.SegmentDoc{doc})
	if err != nil {
		return err
	}
	b.m.sendOptional(func() { b.attach(d, s) })
	return nil
}

// embedChunks computes the vectors that are not known, and adds them to known. It returns them also with an error,
// which it does if the document changes.
func (b *backfill) embedChunks(
	ctx context.Context,
	d *kb.Document,
	chunks []storeapi.Chunk,
	known rescoringRows,
) (computed []storeapi.Vectors, err error) {
	rescorer := b.rows.model.Rescorer
	for _, c := range chunks {
		if known.has(c) || !supports(rescorer, c) {
			continue
		}

		if err := b.awaitIdleCPU(ctx); err != nil {
			return computed, err
		}
		if !b.ix.isCurrent(d) {
			return nil, grain.ErrChanged
		}

		vector, err := rescorer.Passage(ctx, c.Text)
		if err != nil {
			return computed, err
		}
		known[c.Hash] = rescoringRow(c, storeapi.Quantize([][]float32{vector})[0])
		computed = append(computed, known[c.Hash])
		b.keepAlive()
	}
	return computed, nil
}

// keepAlive keeps the grain active during long work without a message.
func (b *backfill) keepAlive() {
	if time.Since(b.lastAlive) >= backfillKeepAlive {
		b.lastAlive = time.Now()
		b.m.sendOptional(func() {})
	}
}

// isCurrent reports whether searches still see the content that is being embedded.
func (ix *index) isCurrent(d *kb.Document) bool {
	now := ix.Docs.Load(d.ID)
	return now != nil && keyOf(now, ix.model) == keyOf(d, ix.model)
}

// awaitIdleCPU waits until neither searches nor ingestion need the node's CPUs.
func (b *backfill) awaitIdleCPU(ctx context.Context) error {
	for !b.ix.IsRetired() && b.m.cfg.Busy() {
		if err := grain.Sleep(ctx, backfillPoll); err != nil {
			return err
		}
	}
	if b.ix.IsRetired() {
		return context.Canceled
	}
	return ctx.Err()
}

// attach adds a document's rescoring vectors to the index.
func (b *backfill) attach(d *kb.Document, s *search.Segment) {
	ix := b.ix
	if b.m.serving == ix && ix.ready && ix.renewal == nil && ix.attach(d, s) {
		b.attached++
		b.m.noteRescoringVectors()
	}
}

// attach replaces a document by a segment that also has its rescoring vectors, unless the document has changed. It
// reports whether it did.
func (ix *index) attach(d *kb.Document, s *search.Segment) bool {
	b := search.Batch{Revision: ix.engine.View().Revision(), Attach: []*search.Segment{s}}
	if !ix.isCurrent(d) || ix.engine.Apply(b) != nil { // the engine fails only if it is closed
		return false
	}

	ix.engine.Describe(map[string]search.Description{d.ID: descriptionOf(ix.Docs.Load(d.ID))})
	ix.invalidateResults()
	ix.changes++
	ix.shards.markDirty(d.CreatedSeq)
	return true
}

// isRescorable reports whether the rescoring model applies to a document.
func (ix *index) isRescorable(d *kb.Document) bool { return isRescorable(d, ix.model) }
