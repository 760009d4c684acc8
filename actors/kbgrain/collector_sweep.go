package kbgrain

import (
	"context"
	"slices"
	"time"

	"granary.dev/granary/actors/ingest"
	"granary.dev/granary/actors/internal/storeio"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
)

// sweepTimeout bounds the listing of a sweep, for each 100,000 documents.
const sweepTimeout = 10 * time.Second

// sweepState records whether this activation has looked for the leftovers of earlier ones.
type sweepState struct{ done bool }

func (s *sweepState) isDue(b *base) bool {
	return !s.done && !b.Draining() && b.kb.Phase() == kb.PhaseActive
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
// Runs go on meanwhile. Attempts and sources are decided before they are stored or claimed, so a listed one that is
// in use is in the state by the time the list arrives.
func (c *collector) sweep() {
	c.sweeping = true
	docs, building, runs := c.kb.Documents.View(), c.rebuilder.uncommittedAttempts(), c.cfg.Pipeline.Runs.Snapshot()
	scope, fence, revision := c.scope(), c.Fence(), c.Head()
	var deleting []*kb.Document
	var garbage kb.Garbage
	c.tasks.run(func(ctx context.Context) (err error) {
		var keep map[string]bool
		keep, deleting = referencedAttempts(docs, building)
		garbage, err = c.listLeftovers(ctx, scope, keep, runs, fence)
		garbage.Blobs = unreferenced(docs, garbage.Blobs) // usually leaves none to check on the mailbox
		return err
	}, func(err error) {
		switch {
		case c.kb.Phase() != kb.PhaseActive:
			c.sweeping = false
		case err != nil:
			c.tasks.retryCleanup("failed to list leftover data; will retry", err, c.sweep)
		default:
			c.finishSweep(garbage, revision, deleting)
		}
	})
}

// finishSweep collects what was unreferenced at a revision, and still is.
func (c *collector) finishSweep(garbage kb.Garbage, revision int64, deleting []*kb.Document) {
	changed := c.kb.Documents.View().ChangedAfter(revision)
	if garbage.Blobs = unreferenced(changed, garbage.Blobs); len(garbage.Attempts) > 0 {
		keep, _ := referencedAttempts(changed, nil)
		garbage.Attempts = slices.DeleteFunc(garbage.Attempts, func(a string) bool { return keep[a] })
	}
	c.AfterCommitted(func(err error) { // the committed state may still refer to it
		if c.sweeping = false; err != nil || c.kb.Phase() != kb.PhaseActive {
			return
		}
		c.state.done = true
		c.eraser.requeue(deleting)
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
// first waits for the runs of other attempts, which may still be writing.
func (c *collector) listLeftovers(
	ctx context.Context,
	scope storeapi.Scope,
	keep map[string]bool,
	runs *ingest.Runs,
	fence storeapi.Fence,
) (garbage kb.Garbage, err error) {
	ctx, cancel := context.WithTimeout(ctx, sweepTimeout*time.Duration(1+len(keep)/100_000))
	defer cancel()
	if err := runs.Wait(ctx, ingest.MatchOtherAttempts(scope, keep)); err != nil {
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
	if garbage.Blobs, err = c.listSources(ctx); err != nil {
		return garbage, err
	}
	// The list is valid only if this activation was the owner throughout. Otherwise it may include
	// the next owner's data.
	return garbage, c.cfg.VerifyFence(ctx, fence)
}
