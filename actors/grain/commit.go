package grain

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"granary.dev/granary/internal/domain/event"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/domain/tenant"
	"granary.dev/granary/internal/tracing"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
)

// Origin identifies the caller that caused a decision.
type Origin struct {
	Principal string
	requestID string
	remote    string
}

// OriginOf returns the origin of a call.
func OriginOf(h *nodev1.Header) Origin {
	return Origin{Principal: h.GetPrincipal(), requestID: h.GetRequestId(), remote: h.GetRemote()}
}

// System is the origin of decisions that a grain makes by itself.
var System = Origin{Principal: "system"}

// A Write is one decision that waits for its commit.
type Write struct {
	Events        []storeapi.Event
	hashBefore    []byte // of the event that precedes them
	idem          *storeapi.Idempotency
	claim         []string           // blobs that the events reference
	SetCounters   []storeapi.Counter // committed with the events, or alone
	ClearCounters []string           // names of the counters to delete
	files         []storeapi.File    // file rows to insert
	droppedFiles  []string           // IDs of the file rows to delete
	Receipts      []storeapi.Receipt // erasure receipts of the events
	Tombstones    []storeapi.Event   // replace the data of earlier events
	Wakeups       []storeapi.Wakeup
	ClearWakeups  []string // keys of the wake-up rows to delete
	Effects       []Effect
	Before        *kb.View      // the documents before the events; nil if the write cannot change them
	InitialLoad   time.Duration // set if this write makes a new knowledge base usable: the time that took
	Usage         []storeapi.DayUsage
	stored        *storeapi.StoredBytes // see [Core.SetStoredBytes]
	Span          tracing.Span          // of the requesting call
	Done          func(err error)       // called on the mailbox with the outcome of the commit
	dependents    []func(err error)     // like Done, for replies that depend on this decision

	// Answer is set if a call requested the write. It receives the outcome of an in-doubt commit. If
	// recovery finds the write's idempotency record, replay receives that instead.
	Answer func(err error)
	replay func(storeapi.Idempotency)
}

// Finish reports the outcome to the write, and dependentErr to the replies that depend on it.
func (w *Write) Finish(err, dependentErr error) {
	if w.Done != nil {
		w.Done(err)
	}
	for _, f := range w.dependents {
		f(dependentErr)
	}
	w.dependents = nil
}

// An Effect is the change that one event made to one document. Before or After is nil if the document did
// not exist.
type Effect struct {
	Event         kb.Event
	Before, After *kb.Document
	Bulk          *kb.BulkChange // in place of Before and After, if the event [kb.AffectsManyDocuments]
	Rebound       bool           // existing documents, perhaps others than this one, got other folder rules
}

// DocumentID returns the ID of the changed document, or "" if there is none.
func (e Effect) DocumentID() string {
	switch {
	case e.After != nil:
		return e.After.ID
	case e.Before != nil:
		return e.Before.ID
	}
	return ""
}

type committedMsg struct {
	fence storeapi.Fence
	owned bool // fence is valid, possibly acquired by this commit
	proof lease
	err   error
}

// Enqueue encodes events, applies them to the state and queues their commit. The caller completes the
// write and then calls [Core.Flush]. Events that the current stored format lacks are rejected with
// [apierror.ReasonUpgradeUnfinished], and nothing changes.
func (c *Core) Enqueue(s State, from Origin, events []kb.Event) (*Write, error) {
	if c.broken != nil {
		return nil, c.broken
	}
	if err := kb.Fit(c.cfg.Format(), events); err != nil {
		return nil, err
	}

	w := &Write{Events: make([]storeapi.Event, len(events)), hashBefore: c.hash}
	now := c.cfg.Now()
	hash := c.hash
	for i, ev := range events {
		typ, data, err := event.Encode(ev)
		if err != nil {
			return nil, err
		}

		e := storeapi.Event{
			Seq:       c.head + int64(i) + 1,
			Time:      now,
			Type:      typ,
			Data:      data,
			Principal: from.Principal,
			RequestID: from.requestID,
			Remote:    from.remote,
		}
		// Each event's hash covers its predecessor's, so that the audit chain detects a changed journal.
		hash = storeapi.Link(hash, c.id, e)
		e.Hash = hash

		if err := s.ApplyEvent(e, ev); err != nil {
			// The state rejected what the rules decided. That is a bug, and the state may be half updated,
			// so the activation must end.
			c.broken = InternalError()
			c.Log().Error("event cannot be applied to the state; ending the activation", "error", err)
			c.Tell(&brokenMsg{})
			return nil, c.broken
		}

		w.Events[i] = e
		w.addRowsOf(ev, data)
	}

	c.head += int64(len(events))
	c.hash = hash
	c.queue = append(c.queue, w)
	return w, nil
}

// addRowsOf adds the changes outside the journal that must be in the same transaction as an event. data is the
// event's encoding.
func (w *Write) addRowsOf(ev kb.Event, data []byte) {
	if blob := claimedBlob(ev); blob != "" {
		w.claim = append(w.claim, blob)
	}

	switch ev := ev.(type) {
	case *tenant.FileAdded:
		w.files = append(w.files, storeapi.File{ID: ev.ID, Expires: ev.ExpireAt, Data: data})
	case *tenant.FileDeleteRequested:
		w.droppedFiles = append(w.droppedFiles, ev.ID)
	}
}

// EnqueueCounters queues a commit of counters without events. To commit counters with events, add them to
// the write that [Core.Enqueue] returns.
//
// The outcome of such a commit cannot be recovered if it is in doubt, because it does not move the head.
// Done then gets the activation's error, and the next load reads the counters. A call that changes only
// counters must therefore be idempotent.
func (c *Core) EnqueueCounters(set []storeapi.Counter, clear ...string) (*Write, error) {
	if c.broken != nil {
		return nil, c.broken
	}
	w := &Write{SetCounters: set, ClearCounters: clear}
	c.queue = append(c.queue, w)
	return w, nil
}

// claimedBlob returns the blob that an event makes the grain own, or "".
func claimedBlob(e kb.Event) string {
	switch e := e.(type) {
	case *kb.DocumentAdded:
		if e.Source.File != "" {
			return "" // the tenant owns the blobs of files
		}
		return e.Source.Blob
	case *tenant.FileAdded:
		return e.Blob
	case *kb.DocumentFetched:
		return e.Source.Blob
	case *kb.DocumentDerived:
		return e.Blob
	}
	return ""
}

// Flush starts a commit of the queued writes, unless one is in flight. The writes that queue up meanwhile form
// the next one (group commit).
func (c *Core) Flush() {
	if c.broken != nil || len(c.inflight) > 0 || len(c.queue) == 0 {
		return
	}

	n := countFitting(c.queue)
	c.inflight = c.queue[:n:n]
	c.queue = c.queue[n:]

	b := storeapi.Batch{Head: c.committed}
	for _, w := range c.inflight {
		w.addTo(&b)
	}

	// The state already includes the writes that did not fit. It may show no pending work although this
	// batch alone leaves some.
	mayLeaveWork := len(c.queue) > 0 && c.id.Kind == KindKB
	c.setWakeup(&b, c.grain.HasPendingWork() || mayLeaveWork)

	// A commit serves many callers, so none of them may cancel it.
	ctx := firstSpan(c.inflight).In(context.Background())
	if c.isBatchable(b) {
		ctx = storeapi.Batchable(ctx)
	}
	go c.commit(ctx, c.fence, c.owned, b)
}

// countFitting returns how many writes from the front of the queue fit into one commit. The first always does,
// because a write is never split.
func countFitting(queue []*Write) int {
	events := 0
	for i, w := range queue {
		events += len(w.Events)
		if i > 0 && events > MaxBatchEvents {
			return i
		}
	}
	return len(queue)
}

// addTo adds the write to a batch, after the writes that it already has.
func (w *Write) addTo(b *storeapi.Batch) {
	b.Events = append(b.Events, w.Events...)
	b.Tombstones = append(b.Tombstones, w.Tombstones...)
	if w.idem != nil {
		b.Idempotency = append(b.Idempotency, *w.idem)
	}

	// The store deletes counters before it sets any, so a value that an earlier write set would survive its
	// deletion.
	b.SetCounters = append(without(b.SetCounters, w.ClearCounters), w.SetCounters...)
	b.ClearCounters = append(b.ClearCounters, w.ClearCounters...)

	b.ClaimBlobs = append(b.ClaimBlobs, w.claim...)
	b.SetFiles = append(b.SetFiles, w.files...)
	b.DropFiles = append(b.DropFiles, w.droppedFiles...)
	b.AddReceipts = append(b.AddReceipts, w.Receipts...)
	b.Usage = storeapi.AddUsage(b.Usage, w.Usage...)
	if w.stored != nil {
		b.Stored = w.stored
	}
	b.SetWakeups = append(b.SetWakeups, w.Wakeups...)
	b.ClearWakeups = append(b.ClearWakeups, w.ClearWakeups...) // a row that the batch also sets stays

	for _, e := range w.Effects {
		updateDeadLetters(b, e, w.Events[0].Time) // the events of a write share one time
	}
}

// firstSpan returns the span of the first traced call. The commit appears in that call's trace.
func firstSpan(writes []*Write) (span tracing.Span) {
	for _, w := range writes {
		if !span.Recorded() {
			span = w.Span
		}
	}
	return span
}

// isBatchable reports whether a batch holds only background steps of a backlog, and no reply waits for it
// yet.
func (c *Core) isBatchable(b storeapi.Batch) bool {
	g, ok := c.grain.(backlogger)
	if !ok || len(c.queue) > 0 {
		return false
	}

	isRequested := func(e storeapi.Event) bool { return e.Principal != System.Principal }
	isAwaited := func(w *Write) bool { return len(w.dependents) > 0 }
	if slices.ContainsFunc(b.Events, isRequested) || slices.ContainsFunc(c.inflight, isAwaited) {
		return false
	}
	return g.Backlogged()
}

// without removes the named counters from list.
func without(list []storeapi.Counter, names []string) []storeapi.Counter {
	if len(names) == 0 {
		return list
	}
	return slices.DeleteFunc(list, func(c storeapi.Counter) bool { return slices.Contains(names, c.Name) })
}

// commit appends a batch. It runs on its own goroutine.
func (c *Core) commit(ctx context.Context, fence storeapi.Fence, owned bool, b storeapi.Batch) {
	m := &committedMsg{fence: fence, owned: owned}
	if !owned {
		m.err = c.acquireFor(m, b.Head)
	}

	if m.err == nil {
		ctx, cancel := context.WithTimeout(ctx, CommitTimeout)
		defer cancel()

		// A successful append also proves ownership, which renews the read lease.
		sent := c.cfg.lease()
		m.err = c.cfg.Store.Append(ctx, m.fence, b)
		m.proof = c.cfg.prove(sent)
	}

	c.Tell(m)
}

// acquireFor acquires a grain that had never been written to when it was loaded.
func (c *Core) acquireFor(m *committedMsg, head int64) error {
	ctx, cancel := context.WithTimeout(context.Background(), CommitTimeout)
	defer cancel()

	got, err := c.acquire(ctx)
	switch {
	case isMoved(err):
		return err
	case err != nil:
		// Nothing was appended, so the batch is not in doubt even if the acquisition is.
		return fmt.Errorf("%w: %w", storeapi.ErrUnavailable, err)
	case got.head != head:
		c.releaseOnce(got.fence)
		return storeapi.ErrFenced // another activation wrote meanwhile
	}

	m.fence = got.fence
	m.owned = true
	return nil
}

// settle applies the outcome of a commit. On success it returns the committed writes. On failure it ends
// the activation and fails all writes, except those in doubt.
func (c *Core) settle(m *committedMsg) []*Write {
	if m.owned {
		c.fence = m.fence
		c.owned = true
	}
	c.cfg.Failures.note(c.id, stepCommit, m.err, time.Now)

	if m.err != nil {
		c.failCommit(m.err)
		return nil
	}

	done := c.inflight
	c.inflight = nil
	c.trust(m.proof)
	for _, w := range done {
		c.committed += int64(len(w.Events))
	}
	return done
}

// failCommit ends the activation, because its state includes events that the journal may lack.
func (c *Core) failCommit(err error) {
	c.Log().Error("commit failed; ending the activation", "error", err, "head", c.committed)
	if c.broken == nil {
		c.broken = MovedError() // the error for calls outside this commit
	}
	c.failKeyed()

	if errors.Is(err, storeapi.ErrInDoubt) {
		return // the writes stay in flight until recoverCommit has resolved them
	}

	writes := c.inflight
	c.inflight = nil
	failed := commitError(err)
	for _, w := range writes {
		w.Finish(failed, c.broken)
	}
	c.failUnsent()
}

// failUnsent fails the writes that were never sent to the store, and the waiting reads.
func (c *Core) failUnsent() {
	queue := c.queue
	c.queue = nil
	for _, w := range queue {
		w.Finish(c.broken, c.broken)
	}

	c.failReads(c.broken)
}

// AllCommitted reports whether no write is queued or in flight.
func (c *Core) AllCommitted() bool { return len(c.queue) == 0 && len(c.inflight) == 0 }

// AfterCommitted calls f once everything decided so far is committed, immediately if it already is. The
// waiting call has changed nothing itself, so an error passed to f means "not applied".
func (c *Core) AfterCommitted(f func(error)) {
	if c.AllCommitted() {
		f(c.broken)
		return
	}

	// Writes commit in order, so it is enough to wait for the newest.
	last := c.inflight
	if len(c.queue) > 0 {
		last = c.queue
	}
	w := last[len(last)-1]
	w.dependents = append(w.dependents, f)
}

// A backlogger is a grain whose background commits may wait briefly, to be batched with others, while it
// has a backlog.
type backlogger interface{ Backlogged() bool }
