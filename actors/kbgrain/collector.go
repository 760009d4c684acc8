package kbgrain

import (
	"context"
	"slices"
	"time"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/ingest"
	"granary.dev/granary/actors/internal/storeio"
	"granary.dev/granary/internal/domain/journal"
	"granary.dev/granary/internal/domain/kb"
)

// sweepTimeout bounds how long runs wait for a sweep, for each 100,000 documents.
const sweepTimeout = 10 * time.Second

// sweepState records whether this activation has looked for the leftovers of earlier ones.
type sweepState struct {
	done      bool
	fromStart bool // there were none
}

func (s *sweepState) isDue(b *base) bool {
	return !s.done && !b.Draining() && b.kb.Phase() == kb.PhaseActive
}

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
	sweeping        bool     // leftovers are being listed, and no run may start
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
func (c *collector) settle(w *grain.Write, bulk kb.Garbage) {
	c.uncollected -= countGarbage(w)
	c.collect(bulk)
}

// countGarbage counts the effects of a write that leave garbage.
func countGarbage(w *grain.Write) (n int) {
	for _, e := range w.Effects {
		switch e.Event.(type) {
		case *kb.DocumentDeleteRequested, *kb.DocumentErasing, *kb.DocumentDeleted, *kb.DeleteRequested:
			continue // the eraser removes this data
		}
		if garbage := kb.GarbageBetween(e.Before, e.After); len(garbage.Attempts) > 0 || len(garbage.Blobs) > 0 {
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
	c.startRemoval(garbage, read)
}

func (c *collector) startRemoval(garbage kb.Garbage, read func(context.Context)) {
	scope := c.scope()
	c.tasks.run(func(ctx context.Context) error {
		if read != nil {
			read(ctx)
		}
		return c.remove(ctx, scope, garbage)
	}, func(err error) {
		if err != nil {
			c.tasks.retryCleanup("failed to collect garbage; will retry", err, func() { c.startRemoval(garbage, nil) })
			return
		}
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
func (c *collector) remove(ctx context.Context, scope journal.Scope, garbage kb.Garbage) error {
	if err := c.cfg.Pipeline.Runs.Wait(ctx, ingest.MatchAttempts(scope, garbage.Attempts)); err != nil {
		return err
	}
	if len(garbage.Attempts) > 0 {
		if _, err := c.cfg.Chunks.DeleteAttempts(ctx, scope, garbage.Attempts); err != nil {
			return err
		}
	}
	for _, b := range garbage.Blobs {
		if err := c.cfg.Blobs.DeleteBlob(ctx, scope.Tenant, b); err != nil {
			return err
		}
	}
	return nil
}

// sweepOnce sweeps unless this activation has done so. If no work is pending, a due wake-up row means that an
// earlier activation left garbage.
func (c *collector) sweepOnce() {
	if !c.state.isDue(c.base) || c.sweeping {
		return
	}
	if !c.host.HasPendingWork() {
		c.MarkWakeupUnknown()
	}
	c.sweep()
}

// sweep cleans up after earlier activations: chunks of attempts that will never be committed, unreferenced
// sources, and unfinished erasures.
//
// No run starts until the chunks are listed, so a new attempt is never on the list. A listed source was claimed
// by a commit before the listing, so its document is in the state by the time the list arrives.
func (c *collector) sweep() {
	c.sweeping = true
	if !c.AllCommitted() {
		c.AfterCommitted(func(err error) {
			if err == nil {
				c.sweep()
			}
		})
		return
	}
	docs, building := c.kb.Documents.View(), c.rebuilder.uncommittedAttempts()
	var deleting []*kb.Document
	scope, fence, revision := c.scope(), c.Fence(), c.Head()
	var garbage kb.Garbage
	c.tasks.run(func(ctx context.Context) (err error) {
		var keep map[string]bool
		keep, deleting = referencedAttempts(docs, building)
		garbage, err = c.listLeftovers(ctx, scope, keep, fence)
		garbage.Blobs = unreferenced(docs, garbage.Blobs) // usually leaves none to check on the mailbox
		return err
	}, func(err error) {
		c.sweeping = false
		switch {
		case c.kb.Phase() != kb.PhaseActive:
			return
		case err != nil:
			c.tasks.retryCleanup("failed to list leftover data; will retry", err, c.sweep)
			return
		}
		c.state.done = true
		c.eraser.requeue(deleting)
		garbage.Blobs = unreferenced(c.kb.Documents.View().ChangedAfter(revision), garbage.Blobs)
		c.collect(garbage)
		c.eraser.startBatch()
	})
}

// unreferenced filters blobs down to those that no document refers to.
func unreferenced(docs kb.View, blobs []string) (rest []string) {
	if len(blobs) == 0 {
		return nil
	}
	blobs = slices.Compact(slices.Sorted(slices.Values(blobs)))
	used := make([]bool, len(blobs))
	for d := range docs.Scan {
		for _, b := range sourcesOf(d) {
			if at, found := slices.BinarySearch(blobs, b); found {
				used[at] = true
			}
		}
	}
	for i, b := range blobs {
		if !used[i] {
			rest = append(rest, b)
		}
	}
	return rest
}

// sourcesOf returns the blobs of a document, also while it is being deleted.
func sourcesOf(d *kb.Document) []string {
	if d.State == kb.StateDeleting {
		return d.Deletion().Garbage.Blobs
	}
	return kb.GarbageBetween(d, nil).Blobs
}

// listSources lists the sources that the store has for this knowledge base. It runs off the mailbox.
func (c *collector) listSources(ctx context.Context) ([]string, error) {
	return storeio.ListAll(func(after string) ([]string, error) {
		return c.cfg.Blobs.ClaimedBlobs(ctx, c.ID(), after, storeio.PageSize)
	})
}

// referencedAttempts returns the attempts that documents and builds refer to, and the documents being deleted.
func referencedAttempts(docs kb.View, building []string) (attempts map[string]bool, deleting []*kb.Document) {
	attempts = make(map[string]bool, docs.Len())
	for _, a := range building {
		attempts[a] = true
	}
	for d := range docs.Scan {
		if d.State == kb.StateDeleting {
			deleting = append(deleting, docs.Get(d.ID))
			for _, a := range d.Deletion().Garbage.Attempts {
				attempts[a] = true // the eraser counts them for the receipt before it removes them
			}
			continue
		}
		for _, a := range kb.GarbageBetween(d, nil).Attempts {
			attempts[a] = true
		}
	}
	return attempts, deleting
}

// listLeftovers lists the stored attempts that are not in keep, and all sources. It runs off the mailbox, and
// first waits for this node's runs that may still be writing.
func (c *collector) listLeftovers(ctx context.Context, scope journal.Scope, keep map[string]bool, fence journal.Fence) (garbage kb.Garbage, err error) {
	ctx, cancel := context.WithTimeout(ctx, sweepTimeout*time.Duration(1+len(keep)/100_000))
	defer cancel()
	if err := c.cfg.Pipeline.Runs.Wait(ctx, ingest.MatchOtherAttempts(scope, keep)); err != nil {
		return garbage, err
	}
	stored, err := c.cfg.Chunks.AttemptsOf(ctx, scope)
	if err != nil {
		return garbage, err
	}
	for _, a := range stored {
		if !keep[a.ID] {
			garbage.Attempts = append(garbage.Attempts, a.ID)
		}
	}
	if garbage.Blobs, err = c.listSources(ctx); err != nil || c.cfg.SingleNode {
		return garbage, err
	}
	// The list is valid only if this activation was the owner throughout. Otherwise it may include
	// the next owner's data.
	return garbage, c.cfg.Store.Verify(ctx, fence)
}
