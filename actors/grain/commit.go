package grain

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"granary.dev/granary/internal/domain/journal"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/tracing"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
)

// Origin is who caused a decision.
type Origin struct {
	Principal string
	requestID string
	remote    string
}

// OriginOf reads who asks from a call's header.
func OriginOf(h *nodev1.Header) Origin {
	return Origin{Principal: h.GetPrincipal(), requestID: h.GetRequestId(), remote: h.GetRemote()}
}

var System = Origin{Principal: "system"}

// Write is one decision on its way to the journal.
type Write struct {
	Events        []journal.Event
	idem          *journal.Idempotency
	claim         []string          // blobs
	SetCounters   []journal.Counter // set with the events, or alone
	ClearCounters []string          // names of counters that go
	files         []journal.File    // of the tenant, set
	unfiled       []string          // ids of those that go
	Receipts      []journal.Receipt // of what the events say is erased
	Wakeups       []journal.Wakeup
	Effects       []Effect
	InitialLoad   time.Duration // what a knowledge base took to be of use, if this is when it is
	Usage         []journal.DayUsage
	Span          tracing.Span      // of the call that asked for it
	Done          func(err error)   // on the mailbox: after the commit, or with why there is none
	based         []func(err error) // the same, of others whose answer is based on this decision

	// Of a write that a call asked for: tells its caller what a doubt came to,
	// and what is recorded under its key if that cannot be known otherwise.
	Answer func(err error)
	replay func(journal.Idempotency)
}

// Finish tells a write, and those based on it, what became of it.
func (w *Write) Finish(err, based error) {
	if w.Done != nil {
		w.Done(err)
	}
	for _, f := range w.based {
		f(based)
	}
	w.based = nil
}

// Effect is what one event did to one document (nil where there was none).
type Effect struct {
	Event         kb.Event
	Before, After *kb.Document
}

// DocumentID is the document that was changed, "" for none.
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
	fence journal.Fence
	owned bool // fence is valid: it was before, or this commit acquired
	proof lease
	err   error
}

// Enqueue encodes decided events, applies them to the state, and queues their
// commit. The caller may set done and idem before it calls flush. Nothing happens to events
// that the format in force does not have: [kb.ReasonUpgradeUnfinished].
func (c *Core) Enqueue(s State, from Origin, events []kb.Event) (*Write, error) {
	if c.broken != nil {
		return nil, c.broken
	}
	if err := kb.Fit(c.cfg.Format(), events); err != nil {
		return nil, err
	}
	w := &Write{Events: make([]journal.Event, len(events))}
	now, hash := c.cfg.Now(), c.hash
	for i, ev := range events {
		typ, data, err := kb.EncodeEvent(ev)
		if err != nil {
			return nil, err
		}
		e := journal.Event{Seq: c.head + int64(i) + 1, Time: now, Type: typ, Data: data,
			Principal: from.Principal, RequestID: from.requestID, Remote: from.remote}
		hash = journal.Link(hash, c.id, e)
		e.Hash = hash
		if err := s.ApplyEvent(e, ev); err != nil {
			// The rules decided what the state refuses: a defect, and the state
			// may be half changed. This activation must not go on.
			c.broken = InternalError()
			c.Log().Error("decision refused by the state, the activation ends", "error", err)
			c.Tell(&brokenMsg{})
			return nil, c.broken
		}
		w.Events[i] = e
		if blob := claimedBlob(ev); blob != "" {
			w.claim = append(w.claim, blob)
		}
		switch ev := ev.(type) {
		case *kb.FileAdded:
			w.files = append(w.files, journal.File{ID: ev.ID, Expires: ev.ExpireAt, Data: data})
		case *kb.FileDeleteRequested:
			w.unfiled = append(w.unfiled, ev.ID)
		}
	}
	c.head, c.hash = c.head+int64(len(events)), hash
	c.queue = append(c.queue, w)
	return w, nil
}

// EnqueueCounters queues the commit of counters that no event goes with; with events they are
// put into what enqueue returns. Only done is told: in doubt it hears what all others do,
// since a head that does not move proves nothing, and the next load shows what the
// counters are. So a call that only counts must be one that may be repeated.
func (c *Core) EnqueueCounters(set []journal.Counter, clear ...string) (*Write, error) {
	if c.broken != nil {
		return nil, c.broken
	}
	w := &Write{SetCounters: set, ClearCounters: clear}
	c.queue = append(c.queue, w)
	return w, nil
}

// claimedBlob is the blob an event makes the grain's own.
func claimedBlob(e kb.Event) string {
	switch e := e.(type) {
	case *kb.DocumentAdded:
		if e.Source.File != "" {
			return "" // the tenant has it
		}
		return e.Source.Blob
	case *kb.FileAdded:
		return e.Blob
	case *kb.DocumentFetched:
		return e.Source.Blob
	}
	return ""
}

// Flush starts a commit of what is queued unless one is in flight.
func (c *Core) Flush() {
	if c.broken != nil || len(c.inflight) > 0 || len(c.queue) == 0 {
		return
	}
	n, events := 0, 0
	for n < len(c.queue) && (n == 0 || events+len(c.queue[n].Events) <= MaxBatchEvents) {
		events += len(c.queue[n].Events)
		n++
	}
	c.inflight, c.queue = c.queue[:n:n], c.queue[n:]
	b := journal.Batch{Head: c.committed}
	var of tracing.Span // the trace that shows the commit: that of the first call in it
	for _, w := range c.inflight {
		if !of.Recorded() {
			of = w.Span
		}
		b.Events = append(b.Events, w.Events...)
		b.ClaimBlobs = append(b.ClaimBlobs, w.claim...)
		b.SetCounters = append(without(b.SetCounters, w.ClearCounters), w.SetCounters...) // what is removed goes first
		b.ClearCounters = append(b.ClearCounters, w.ClearCounters...)
		b.SetFiles = append(b.SetFiles, w.files...)
		b.DropFiles = append(b.DropFiles, w.unfiled...)
		b.AddReceipts = append(b.AddReceipts, w.Receipts...)
		b.Usage = journal.AddUsage(b.Usage, w.Usage...)
		b.SetWakeups = append(b.SetWakeups, w.Wakeups...)
		if w.idem != nil {
			b.Idempotency = append(b.Idempotency, *w.idem)
		}
		for _, e := range w.Effects {
			deadLetter(&b, e, w.Events[0].Time) // all have the same
		}
	}
	// What is cut off may owe work that the state, which has it all, does not.
	c.setWakeup(&b, c.grain.HasPendingWork() || len(c.queue) > 0 && c.id.Kind == KindKB)
	ctx := of.In(context.Background())
	if c.unhurried(b) {
		ctx = journal.Unhurried(ctx)
	}
	go c.commit(ctx, c.fence, c.owned, b)
}

// unhurried tells that a batch has only steps of a backlog, and that no answer waits for it yet.
func (c *Core) unhurried(b journal.Batch) bool {
	g, ok := c.grain.(backlogger)
	return ok && len(c.queue) == 0 && !slices.ContainsFunc(b.Events, func(e journal.Event) bool { return e.Principal != System.Principal }) &&
		!slices.ContainsFunc(c.inflight, func(w *Write) bool { return len(w.based) > 0 }) && g.Backlogged()
}

// without gives those of a list that are not named.
func without(list []journal.Counter, names []string) []journal.Counter {
	if len(names) == 0 {
		return list
	}
	return slices.DeleteFunc(list, func(c journal.Counter) bool { return slices.Contains(names, c.Name) })
}

// commit runs on a goroutine of its own.
func (c *Core) commit(ctx context.Context, fence journal.Fence, owned bool, b journal.Batch) {
	m := &committedMsg{fence: fence, owned: owned}
	if !owned {
		m.err = c.acquireFor(m, b.Head)
	}
	if m.err == nil {
		ctx, cancel := context.WithTimeout(ctx, CommitTimeout)
		defer cancel()
		sent := c.cfg.lease()
		m.err = c.cfg.Store.Append(ctx, m.fence, b)
		m.proof = c.cfg.prove(sent)
	}
	c.Tell(m)
}

// acquireFor takes over a name that nobody had written to when it was loaded.
func (c *Core) acquireFor(m *committedMsg, head int64) error {
	ctx, cancel := context.WithTimeout(context.Background(), CommitTimeout)
	defer cancel()
	got, err := c.acquire(ctx)
	switch {
	case isMoved(err):
		return err
	case err != nil:
		return fmt.Errorf("%w: %w", journal.ErrUnavailable, err)
	case got.head != head:
		c.giveBack(got.fence)
		return journal.ErrFenced // somebody wrote to it meanwhile
	}
	m.fence, m.owned = got.fence, true
	return nil
}

// settle takes a commit's outcome. On success it returns the writes whose
// effects are due; on failure the activation is over and everyone was told, but
// for those in doubt.
func (c *Core) settle(m *committedMsg) []*Write {
	if m.owned {
		c.fence, c.owned = m.fence, true
	}
	done := c.inflight
	if m.err == nil {
		c.inflight = nil
		c.trust(m.proof)
		for _, w := range done {
			c.committed += int64(len(w.Events))
		}
		return done
	}
	c.Log().Error("commit failed, the activation ends", "error", m.err, "head", c.committed)
	if c.broken == nil {
		c.broken = MovedError() // to all who were not part of it
	}
	c.refuseKeyed()
	if errors.Is(m.err, journal.ErrInDoubt) {
		return nil
	}
	c.inflight = nil
	failed := commitError(m.err)
	for _, w := range done {
		w.Finish(failed, c.broken)
	}
	c.failUnsent()
	return nil
}

// failUnsent tells those whose decision was never sent to the store, and those
// who wait to read, that this activation cannot answer.
func (c *Core) failUnsent() {
	queue := c.queue
	c.queue = nil
	for _, w := range queue {
		w.Finish(c.broken, c.broken)
	}
	c.failReads(c.broken)
}

// AllCommitted reports whether nothing is on its way to the journal.
func (c *Core) AllCommitted() bool { return len(c.queue) == 0 && len(c.inflight) == 0 }

// AfterCommitted runs f when all that is decided by now is committed: at once when it
// is, else with the outcome of the last commit it waits for. What waits changes
// nothing by itself, so that an error is one of a call that was not applied.
func (c *Core) AfterCommitted(f func(error)) {
	if c.AllCommitted() {
		f(c.broken)
		return
	}
	last := c.inflight
	if len(c.queue) > 0 {
		last = c.queue
	}
	w := last[len(last)-1]
	w.based = append(w.based, f)
}

// backlogger is a grain whose own commits may wait briefly for others while it works off a backlog.
type backlogger interface{ Backlogged() bool }
