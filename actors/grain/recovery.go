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
	recoveryTimeout    = 5 * time.Second // bounds the callers' wait
	recoveryRetryDelay = 150 * time.Millisecond
)

// A verdict is the outcome of an in-doubt write. err is nil if the write was applied; otherwise it says
// "not applied" or "unknown". recorded is set if its idempotency record was found.
type verdict struct {
	err      error
	recorded *storeapi.Idempotency
}

type resolvedMsg struct{ verdicts []verdict }

// recoverCommit resolves the writes in flight in the background, and leaves the grain released. Writes
// without a caller need no verdict: the next load shows their outcome.
func (c *Core) recoverCommit() {
	c.phase = phaseRecovering
	for _, w := range c.inflight {
		if w.Answer == nil {
			w.Finish(c.broken, c.broken)
			w.Done = nil
		}
		for _, f := range w.dependents {
			f(c.broken)
		}
		w.dependents = nil
	}
	fence, head, writes := c.fence, c.committed, c.inflight
	ctx, cancel := context.WithTimeout(context.Background(), recoveryTimeout)
	c.cancelPhase = cancel
	go func() {
		defer cancel()
		m := &resolvedMsg{verdicts: make([]verdict, len(writes))}
		for i := range m.verdicts {
			m.verdicts[i].err = inDoubtError()
		}
		got, err := c.acquireWithRetry(ctx)
		if err == nil {
			c.resolveWrites(ctx, m.verdicts, fence, head, got, writes)
			c.releaseOnce(got.fence)
		} else {
			c.Log().Warn("outcome of an in-doubt commit is unknown", "error", err, "head", head)
		}
		c.Tell(m)
	}()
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
func (c *Core) resolveWrites(
	ctx context.Context,
	out []verdict,
	fence storeapi.Fence,
	head int64,
	got acquired,
	writes []*Write,
) {
	n := 0
	for _, w := range writes {
		n += len(w.Events)
	}
	switch {
	case got.head == head:
		for i, w := range writes {
			if len(w.Events) > 0 {
				out[i].err = MovedError()
			}
		}
	case got.fence.Epoch == fence.Epoch+1 && got.head == head+int64(n):
		// No other activation came between, so this batch moved the head.
		for i := range out {
			out[i].err = nil
		}
	default:
		for i, w := range writes {
			if w.idem != nil {
				out[i] = c.resolveByKey(ctx, got.fence, head, w.idem.IdempotencyKey)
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
	if err != nil || len(page) == 0 || page[0].Seq != head+1 {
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
