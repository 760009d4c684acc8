package kbgrain

import (
	"context"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/ingest"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
)

// collectorHost is what the collector needs of the grain.
type collectorHost interface {
	recorder
	HasPendingWork() bool
}

// collector deletes garbage: the chunks, vectors and sources that no document refers to any more. Garbage counts
// as pending work, so a wake-up row stays until it is gone, and the next activation finds what a crash leaves.
type collector struct {
	part
	host      collectorHost
	state     *sweepState
	exports   *exports
	rebuilder *rebuilder
	eraser    *eraser

	uncollected     int      // pieces of garbage, including those of uncommitted writes
	waiting         []func() // erasures that wait until there is none
	sweeping        bool     // leftovers are being listed
	sweepingOrphans bool     // the external vector store is being scanned
	repairs         int      // running repairs of the external vector store
}

func (c *collector) isSweeping() bool        { return c.sweeping }
func (c *collector) isRemovingOrphans() bool { return c.sweepingOrphans || c.repairs > 0 }
func (c *collector) hasSwept() bool          { return c.state.done }

// hasGarbage reports whether there is garbage, including any that an export still holds.
func (c *collector) hasGarbage() bool { return c.uncollected > 0 || c.exports.holdsGarbage() }

// isClean reports whether all garbage is collected, including that of earlier activations.
func (c *collector) isClean() bool { return c.state.done && c.uncollected == 0 }

// whenClean calls f once isClean, which must be false now.
func (c *collector) whenClean(f func()) {
	c.waiting = append(c.waiting, f)
	c.sweepOnce()
}

// expect counts the garbage that a write will leave, from the moment it is decided.
func (c *collector) expect(w *grain.Write) { c.uncollected += countGarbage(w) }

// settle undoes expect for a committed write, and collects the garbage of its bulk events. Call it after the
// other garbage of the write was passed to collect, so that the wake-up row is never dropped in between.
func (c *collector) settle(w *grain.Write) {
	for _, e := range w.Effects {
		if e.Bulk != nil {
			c.collectInTurn(e.Bulk.Garbage)
		}
	}
	c.uncollected -= countGarbage(w)
	c.notifyIfClean()
}

// countGarbage counts the effects of a write that leave garbage.
func countGarbage(w *grain.Write) (n int) {
	for _, e := range w.Effects {
		switch e.Event.(type) {
		case *kb.DocumentDeleteRequested, *kb.DocumentErasing, *kb.DocumentDeleted, *kb.DeleteRequested:
			continue // the eraser removes this data
		}
		if garbage := kb.GarbageBetween(e.Before, e.After); len(garbage.Attempts) > 0 || len(garbage.Blobs) > 0 ||
			e.Bulk != nil && len(e.Bulk.Garbage) > 0 {
			n++
		}
	}
	return n
}

// collect deletes garbage in the background, and retries until it succeeds.
func (c *collector) collect(garbage kb.Garbage) { c.collectAfter(garbage, nil) }

// collectAfter is like collect, but first calls read off the mailbox, unless it is nil.
func (c *collector) collectAfter(garbage kb.Garbage, read func(context.Context)) {
	garbage = c.exports.withholdPinned(garbage)
	if len(garbage.Attempts) == 0 && len(garbage.Blobs) == 0 {
		c.notifyIfClean()
		return
	}
	c.uncollected++
	c.startRemoval(garbage, read, nil)
}

// collectInTurn is like collect for one part after another.
func (c *collector) collectInTurn(parts []kb.Garbage) {
	if len(parts) > 0 {
		c.uncollected++
		c.startRemoval(c.exports.withholdPinned(parts[0]), nil, parts[1:])
	}
}

func (c *collector) startRemoval(garbage kb.Garbage, read func(context.Context), rest []kb.Garbage) {
	scope := c.scope()
	c.tasks.run(func(ctx context.Context) error {
		if read != nil {
			read(ctx)
		}
		return c.remove(ctx, scope, garbage)
	}, func(err error) {
		if err != nil {
			c.tasks.retryCleanup("failed to collect garbage; will retry", err, func() {
				c.startRemoval(garbage, nil, rest)
			})
			return
		}
		c.collectInTurn(rest)
		c.uncollected--
		c.notifyIfClean()
	})
}

// notifyIfClean resumes the waiting erasures if no garbage is left, and drops the wake-up row if no work is pending.
func (c *collector) notifyIfClean() {
	if c.isClean() {
		waiting := c.waiting
		c.waiting = nil
		for _, f := range waiting {
			f()
		}
	}
	c.DropWakeup()
}

// discard makes one attempt to delete blobs that no document will ever claim. If it fails, the store collects
// them within a day.
func (c *collector) discard(blobs ...string) { c.discardUnlessIn(kb.View{}, blobs) }

// discardUnlessIn is like discard, and keeps the blobs of some documents.
func (c *collector) discardUnlessIn(docs kb.View, blobs []string) {
	if c.Err() != nil || !c.Active() {
		return
	}
	scope := c.scope()
	c.tasks.run(func(ctx context.Context) error {
		return c.remove(ctx, scope, kb.Garbage{Blobs: unreferenced(docs, blobs)})
	}, func(err error) {
		if err != nil {
			c.Log().Warn("failed to delete unused blobs; they will be collected later", "error", err)
		}
	})
}

// remove deletes garbage from the store, after the stopped runs of its attempts have ended. It runs off the mailbox.
func (c *collector) remove(ctx context.Context, scope storeapi.Scope, garbage kb.Garbage) error {
	if err := c.cfg.Pipeline.Runs.Wait(ctx, ingest.MatchAttempts(scope, garbage.Attempts)); err != nil {
		return err
	}
	if len(garbage.Attempts) > 0 {
		if _, err := c.cfg.Chunks.DeleteAttempts(ctx, scope, garbage.Attempts); err != nil {
			return err
		}
	}
	if len(garbage.Blobs) == 0 {
		return nil
	}
	return c.cfg.Blobs.DeleteBlobs(ctx, scope.Tenant, garbage.Blobs)
}
