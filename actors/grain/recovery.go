package grain

import (
	"context"
	"errors"
	"time"

	"granary.dev/granary/internal/domain/storeapi"
)

// A commit without an answer is in doubt. Recovery acquires the grain again, which fences the commit:
// whatever is not in the journal by then can never be applied.

const (
	// recoveryTimeout bounds the callers' wait. It is the default of cluster.outage_wait, so that a write which a
	// restart of the database interrupts gets its outcome.
	recoveryTimeout = 8 * time.Second

	recoveryRetryDelay = 150 * time.Millisecond
)

// A verdict is the outcome of an in-doubt write. err is nil if the write was applied; otherwise it says
// "not applied" or "unknown". recorded is set if its idempotency record was found.
type verdict struct {
	err      error
	recorded *storeapi.Idempotency
}

type resolvedMsg struct{ verdicts []verdict }

// inDoubtCommit is what recovery needs of the mailbox's state.
type inDoubtCommit struct {
	fence  storeapi.Fence // under which the batch was sent
	head   int64          // before the batch
	writes []*Write
}

func (d inDoubtCommit) headIfApplied() int64 {
	head := d.head
	for _, w := range d.writes {
		head += int64(len(w.Events))
	}
	return head
}

// recoverCommit resolves the writes in flight in the background, and leaves the grain released. Writes
// without a caller need no verdict: the next load shows their outcome.
func (c *Core) recoverCommit() {
	c.phase = phaseRecovering

	for _, w := range c.inflight {
		if w.Answer == nil {
			w.Finish(c.broken, c.broken)
			w.Done = nil
		}

		// The dependents changed nothing themselves, so they can be retried at once.
		for _, f := range w.dependents {
			f(c.broken)
		}
		w.dependents = nil
	}

	commit := inDoubtCommit{fence: c.fence, head: c.committed, writes: c.inflight}
	ctx, cancel := context.WithTimeout(context.Background(), recoveryTimeout)
	c.cancelPhase = cancel
	go func() {
		defer cancel()
		c.Tell(&resolvedMsg{verdicts: c.resolve(ctx, commit)})
	}()
}

// resolve returns a verdict for each write of a commit. It runs on its own goroutine.
func (c *Core) resolve(ctx context.Context, commit inDoubtCommit) []verdict {
	verdicts := make([]verdict, len(commit.writes))
	for i := range verdicts {
		verdicts[i].err = inDoubtError() // unless the journal proves otherwise
	}

	got, err := c.acquireWithRetry(ctx)
	if err != nil {
		c.Log().Warn("outcome of an in-doubt commit is unknown", "error", err, "head", commit.head)
		return verdicts
	}

	c.resolveWrites(ctx, verdicts, commit, got)
	c.releaseOnce(got.fence)
	return verdicts
}

// acquireWithRetry acquires the grain, and retries while the store is unavailable.
func (c *Core) acquireWithRetry(ctx context.Context) (acquired, error) {
	for {
		got, err := c.acquire(ctx)
		if err == nil || isMoved(err) {
			return got, err
		}
		if Sleep(ctx, recoveryRetryDelay) != nil {
			return got, err
		}
	}
}

// resolveWrites compares the acquired head with the head before the batch, and fills out.
func (c *Core) resolveWrites(ctx context.Context, out []verdict, commit inDoubtCommit, got acquired) {
	noOwnerBetween := got.fence.Epoch == commit.fence.Epoch+1

	switch {
	case got.head == commit.head:
		// No event was applied. A write of counters alone does not move the head, so it stays unknown.
		for i, w := range commit.writes {
			if len(w.Events) > 0 {
				out[i].err = MovedError()
			}
		}

	case noOwnerBetween && got.head == commit.headIfApplied():
		// Only this batch can have moved the head.
		for i := range out {
			out[i].err = nil
		}

	default:
		// Another activation may have written the new events, so only an idempotency record can tell.
		for i, w := range commit.writes {
			if w.idem != nil {
				out[i] = c.resolveByKey(ctx, got.fence, commit.head, w.idem.IdempotencyKey)
			}
		}
	}
}

// resolveByKey resolves a write by its idempotency key, for when another activation has written since.
func (c *Core) resolveByKey(ctx context.Context, f storeapi.Fence, head int64, key storeapi.IdempotencyKey) verdict {
	rec, ok, err := c.cfg.Store.FindIdempotency(ctx, f, key)
	switch {
	case err != nil:
		return verdict{err: inDoubtError()}
	case ok:
		return verdict{recorded: &rec}
	}

	// A missing record proves "not applied" only if the journal still exists. An erasure also removes the
	// records of applied writes.
	page, err := c.cfg.Store.Events(ctx, c.id, head, 1)
	journalExists := err == nil && len(page) > 0 && page[0].Seq == head+1
	if !journalExists {
		return verdict{err: inDoubtError()}
	}
	return verdict{err: MovedError()}
}

// onResolved sends the verdicts to the callers.
func (c *Core) onResolved(m *resolvedMsg) {
	writes := c.inflight
	c.inflight = nil

	for i, w := range writes {
		v := m.verdicts[i]
		switch {
		case v.recorded != nil && w.replay != nil:
			w.replay(*v.recorded)
		case w.Answer != nil:
			w.Answer(v.err)
		}
	}
}

// isMoved reports whether an error means that another node owns the grain, or that this node gave up on
// it.
func isMoved(err error) bool {
	return errors.Is(err, errMoved) || errors.Is(err, storeapi.ErrFenced) || errors.Is(err, context.Canceled)
}
