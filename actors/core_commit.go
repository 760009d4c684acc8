package actors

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

// origin is who caused a decision.
type origin struct {
	principal string
	requestID string
	remote    string
}

// originOf reads who asks from a call's header.
func originOf(h *nodev1.Header) origin {
	return origin{principal: h.GetPrincipal(), requestID: h.GetRequestId(), remote: h.GetRemote()}
}

var system = origin{principal: "system"}

// write is one decision on its way to the journal.
type write struct {
	events  []journal.Event
	idem    *journal.Idempotency
	claim   []string          // blobs
	count   []journal.Counter // set with the events, or alone
	uncount []string          // names of counters that go
	files   []journal.File    // of the tenant, set
	unfiled []string          // ids of those that go
	proofs  []journal.Receipt // of what the events say is erased
	wakeups []journal.Wakeup
	effects []effect
	filled  time.Duration // what a knowledge base took to be of use, if this is when it is
	usage   []journal.DayUsage
	span    tracing.Span      // of the call that asked for it
	done    func(err error)   // on the mailbox: after the commit, or with why there is none
	based   []func(err error) // the same, of others whose answer is based on this decision

	// Of a write that a call asked for: tells its caller what a doubt came to,
	// and what is recorded under its key if that cannot be known otherwise.
	answer func(err error)
	replay func(journal.Idempotency)
}

// end tells a write, and those based on it, what became of it.
func (w *write) end(err, based error) {
	if w.done != nil {
		w.done(err)
	}
	for _, f := range w.based {
		f(based)
	}
	w.based = nil
}

// effect is what one event did to one document (nil where there was none).
type effect struct {
	event         kb.Event
	before, after *kb.Document
}

// doc is the document that was changed, "" for none.
func (e effect) doc() string {
	switch {
	case e.after != nil:
		return e.after.ID
	case e.before != nil:
		return e.before.ID
	}
	return ""
}

type committedMsg struct {
	fence journal.Fence
	owned bool // fence is valid: it was before, or this commit acquired
	proof lease
	err   error
}

// enqueue encodes decided events, applies them to the state, and queues their
// commit. The caller may set done and idem before it calls flush. Nothing happens to events
// that the format in force does not have: [kb.ReasonUpgradeUnfinished].
func (c *core) enqueue(s state, from origin, events []kb.Event) (*write, error) {
	if c.broken != nil {
		return nil, c.broken
	}
	if err := kb.Fit(c.deps.format(), events); err != nil {
		return nil, err
	}
	w := &write{events: make([]journal.Event, len(events))}
	now, hash := c.deps.Now(), c.hash
	for i, ev := range events {
		typ, data, err := kb.EncodeEvent(ev)
		if err != nil {
			return nil, err
		}
		e := journal.Event{Seq: c.head + int64(i) + 1, Time: now, Type: typ, Data: data,
			Principal: from.principal, RequestID: from.requestID, Remote: from.remote}
		hash = journal.Link(hash, c.id, e)
		e.Hash = hash
		if err := s.apply(e, ev); err != nil {
			// The rules decided what the state refuses: a defect, and the state
			// may be half changed. This activation must not go on.
			c.broken = internalError()
			c.log().Error("decision refused by the state, the activation ends", "error", err)
			c.tell(&brokenMsg{})
			return nil, c.broken
		}
		w.events[i] = e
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

// count queues the commit of counters that no event goes with; with events they are
// put into what enqueue returns. Only done is told: in doubt it hears what all others do,
// since a head that does not move proves nothing, and the next load shows what the
// counters are. So a call that only counts must be one that may be repeated.
func (c *core) count(set []journal.Counter, clear ...string) (*write, error) {
	if c.broken != nil {
		return nil, c.broken
	}
	w := &write{count: set, uncount: clear}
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

// flush starts a commit of what is queued unless one is in flight.
func (c *core) flush() {
	if c.broken != nil || len(c.inflight) > 0 || len(c.queue) == 0 {
		return
	}
	n, events := 0, 0
	for n < len(c.queue) && (n == 0 || events+len(c.queue[n].events) <= maxBatchEvents) {
		events += len(c.queue[n].events)
		n++
	}
	c.inflight, c.queue = c.queue[:n:n], c.queue[n:]
	b := journal.Batch{Head: c.committed}
	var of tracing.Span // the trace that shows the commit: that of the first call in it
	for _, w := range c.inflight {
		if !of.Recorded() {
			of = w.span
		}
		b.Events = append(b.Events, w.events...)
		b.ClaimBlobs = append(b.ClaimBlobs, w.claim...)
		b.SetCounters = append(without(b.SetCounters, w.uncount), w.count...) // what is removed goes first
		b.ClearCounters = append(b.ClearCounters, w.uncount...)
		b.SetFiles = append(b.SetFiles, w.files...)
		b.DropFiles = append(b.DropFiles, w.unfiled...)
		b.AddReceipts = append(b.AddReceipts, w.proofs...)
		b.Usage = journal.AddUsage(b.Usage, w.usage...)
		b.SetWakeups = append(b.SetWakeups, w.wakeups...)
		if w.idem != nil {
			b.Idempotency = append(b.Idempotency, *w.idem)
		}
		for _, e := range w.effects {
			deadLetter(&b, e, w.events[0].Time) // all have the same
		}
	}
	// What is cut off may owe work that the state, which has it all, does not.
	c.setWakeup(&b, c.grain.owes() || len(c.queue) > 0 && c.id.Kind == KindKB)
	ctx := of.In(context.Background())
	if c.unhurried(b) {
		ctx = journal.Unhurried(ctx)
	}
	go c.commit(ctx, c.fence, c.owned, b)
}

// unhurried tells that a batch has only steps of a backlog, and that no answer waits for it yet.
func (c *core) unhurried(b journal.Batch) bool {
	g, ok := c.grain.(interface{ backlogged() bool })
	return ok && len(c.queue) == 0 && !slices.ContainsFunc(b.Events, func(e journal.Event) bool { return e.Principal != system.principal }) &&
		!slices.ContainsFunc(c.inflight, func(w *write) bool { return len(w.based) > 0 }) && g.backlogged()
}

// without gives those of a list that are not named.
func without(list []journal.Counter, names []string) []journal.Counter {
	if len(names) == 0 {
		return list
	}
	return slices.DeleteFunc(list, func(c journal.Counter) bool { return slices.Contains(names, c.Name) })
}

// commit runs on a goroutine of its own.
func (c *core) commit(ctx context.Context, fence journal.Fence, owned bool, b journal.Batch) {
	m := &committedMsg{fence: fence, owned: owned}
	if !owned {
		m.err = c.acquireFor(m, b.Head)
	}
	if m.err == nil {
		ctx, cancel := context.WithTimeout(ctx, commitTimeout)
		defer cancel()
		sent := c.deps.lease()
		m.err = c.deps.Store.Append(ctx, m.fence, b)
		m.proof = c.deps.prove(sent)
	}
	c.tell(m)
}

// acquireFor takes over a name that nobody had written to when it was loaded.
func (c *core) acquireFor(m *committedMsg, head int64) error {
	ctx, cancel := context.WithTimeout(context.Background(), commitTimeout)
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
func (c *core) settle(m *committedMsg) []*write {
	if m.owned {
		c.fence, c.owned = m.fence, true
	}
	done := c.inflight
	if m.err == nil {
		c.inflight = nil
		c.trust(m.proof)
		for _, w := range done {
			c.committed += int64(len(w.events))
		}
		return done
	}
	c.log().Error("commit failed, the activation ends", "error", m.err, "head", c.committed)
	if c.broken == nil {
		c.broken = movedError() // to all who were not part of it
	}
	c.refuseKeyed()
	if errors.Is(m.err, journal.ErrInDoubt) {
		return nil
	}
	c.inflight = nil
	failed := commitError(m.err)
	for _, w := range done {
		w.end(failed, c.broken)
	}
	c.failUnsent()
	return nil
}

// failUnsent tells those whose decision was never sent to the store, and those
// who wait to read, that this activation cannot answer.
func (c *core) failUnsent() {
	queue := c.queue
	c.queue = nil
	for _, w := range queue {
		w.end(c.broken, c.broken)
	}
	c.failReads(c.broken)
}

// quiet reports whether nothing is on its way to the journal.
func (c *core) quiet() bool { return len(c.queue) == 0 && len(c.inflight) == 0 }

// onQuiet runs f when all that is decided by now is committed: at once when it
// is, else with the outcome of the last commit it waits for. What waits changes
// nothing by itself, so that an error is one of a call that was not applied.
func (c *core) onQuiet(f func(error)) {
	if c.quiet() {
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
