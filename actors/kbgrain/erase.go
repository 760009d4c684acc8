package kbgrain

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/ingest"
	"granary.dev/granary/actors/internal/storeio"
	"granary.dev/granary/internal/domain/journal"
	"granary.dev/granary/internal/domain/kb"
)

// backgroundMsg brings the end of work beside the mailbox back to it, if the working
// part that began it is still there.
type backgroundMsg struct {
	of   *kbWork
	done func()
}

func (g *kbGrain) backgroundDone(ctx actor.Context, m *backgroundMsg) {
	if g.work != m.of || g.Err() != nil {
		return
	}
	m.done()
	g.expire()
	g.startDue(ctx)
	g.leaveWhenDrained()
}

const (
	eraseTimeout = 5 * time.Minute
	eraseRetry   = 5 * time.Second
)

// inBackground runs work beside the mailbox and then done on it. An idle grain does not
// leave while such work is under way; it ends with the activation.
func (g *kbGrain) inBackground(work func(context.Context) error, done func(error)) {
	w := g.ensureWork()
	w.background++
	go func() {
		ctx, cancel := context.WithTimeout(w.ctx, eraseTimeout)
		defer cancel()
		err := work(ctx)
		g.Tell(&backgroundMsg{of: w, done: func() {
			w.background--
			done(err)
		}})
	}()
}

// again repeats a step that failed, as long as this activation lives.
func (g *kbGrain) again(what string, err error, step func()) {
	if errors.Is(err, journal.ErrFenced) {
		g.Tell(&grain.FenceLost{Fence: g.Fence()})
		return
	}
	g.cfg.counts.erasureFailures.Add(1)
	g.Log().Warn(what, "error", err)
	g.soon(eraseRetry, step)
}

// soon takes a step a little later, as long as this activation lives.
func (g *kbGrain) soon(wait time.Duration, step func()) {
	w := g.work
	w.background++
	time.AfterFunc(wait, func() {
		g.Tell(&backgroundMsg{of: w, done: func() {
			w.background--
			step()
		}})
	})
}

// claims reports whether a fetched source became the document's.
func claims(events []kb.Event, blob string) bool {
	return slices.ContainsFunc(events, func(e kb.Event) bool {
		f, ok := e.(*kb.DocumentFetched)
		return ok && f.Source.Blob == blob
	})
}

// discard removes a blob that no document will ever claim. If it cannot, the blob is
// collected within a day.
func (g *kbGrain) discard(blob string) {
	if blob == "" || g.Err() != nil || !g.Active() {
		return
	}
	scope := g.scope()
	g.inBackground(func(ctx context.Context) error { return g.remove(ctx, scope, kb.Garbage{Blobs: []string{blob}}) }, func(err error) {
		if err != nil {
			g.Log().Warn("blob not deleted, it is collected later", "error", err)
		}
	})
}

// collect removes what no document refers to any more. Until that is done the
// knowledge base owes it: a wake-up row stands, so that what a crash leaves is found.
func (g *kbGrain) collect(garbage kb.Garbage) { g.collectAfter(garbage, nil) }

// collectAfter is collect, but something looks at the garbage before it goes; nil: nothing.
func (g *kbGrain) collectAfter(garbage kb.Garbage, look func(context.Context)) {
	garbage = g.hold(garbage)
	if len(garbage.Attempts) == 0 && len(garbage.Blobs) == 0 {
		g.checkCollected()
		return
	}
	g.ensureWork().uncollected++
	g.clear(garbage, look)
}

func (g *kbGrain) clear(garbage kb.Garbage, look func(context.Context)) {
	scope := g.scope()
	g.inBackground(func(ctx context.Context) error {
		if look != nil {
			look(ctx)
		}
		return g.remove(ctx, scope, garbage)
	}, func(err error) {
		if err != nil {
			g.again("garbage not collected yet", err, func() { g.clear(garbage, nil) })
			return
		}
		g.work.uncollected--
		g.checkCollected()
	})
}

// leavesGarbage reports whether an event leaves something that is to be collected.
func leavesGarbage(e grain.Effect) bool {
	switch e.Event.(type) {
	case *kb.DocumentDeleteRequested, *kb.DocumentErasing, *kb.DocumentDeleted, *kb.DeleteRequested:
		return false // what erasures are for
	}
	garbage := kb.GarbageBetween(e.Before, e.After)
	return len(garbage.Attempts) > 0 || len(garbage.Blobs) > 0
}

// hasGarbage reports whether there is something that nobody needs, or only an export.
func (g *kbGrain) hasGarbage() bool {
	if g.work == nil {
		return false
	}
	for _, x := range g.work.exports {
		if len(x.held) > 0 {
			return true
		}
	}
	return g.work.uncollected > 0
}

// checkCollected goes on with what waits until all is collected, and takes the wake-up row away
// when nothing else is owed.
func (g *kbGrain) checkCollected() {
	if w := g.work; w != nil && g.swept && w.uncollected == 0 {
		waiting := w.whenCollected
		w.whenCollected = nil
		for _, f := range waiting {
			f()
		}
	}
	g.DropWakeup()
}

// remove runs beside the mailbox. Runs of the attempts that were stopped end first.
func (g *kbGrain) remove(ctx context.Context, scope journal.Scope, garbage kb.Garbage) error {
	if err := g.cfg.Pipeline.Runs.Wait(ctx, ingest.OfAttempts(scope, garbage.Attempts)); err != nil {
		return err
	}
	if len(garbage.Attempts) > 0 {
		if _, err := g.cfg.Chunks.DeleteAttempts(ctx, scope, garbage.Attempts); err != nil {
			return err
		}
	}
	for _, b := range garbage.Blobs {
		if err := g.cfg.Blobs.DeleteBlob(ctx, scope.Tenant, b); err != nil {
			return err
		}
	}
	return nil
}

// sweep looks for what an earlier activation left: rows of attempts that nobody
// will ever commit, sources nobody refers to any more, and documents that were being
// deleted. No run starts before the rows are listed, so that those of a new attempt
// are never among them; a source that is listed was committed to by then, so that a
// document that needs it is in the state when the list is there.
func (g *kbGrain) sweep() {
	g.ensureWork().sweeping = true
	if !g.AllCommitted() {
		g.AfterCommitted(func(err error) {
			if err == nil {
				g.sweep()
			}
		})
		return
	}
	keep, deleting := g.needed()
	scope, fence := g.scope(), g.Fence()
	var gone kb.Garbage
	g.inBackground(func(ctx context.Context) (err error) {
		gone, err = g.leftovers(ctx, scope, keep, fence)
		return err
	}, func(err error) {
		g.work.sweeping = false
		switch {
		case g.kb.Phase() != kb.PhaseActive:
			return
		case err != nil:
			g.again("leftovers not listed yet", err, g.sweep)
			return
		}
		g.swept = true
		gone.Blobs = g.unneeded(gone.Blobs)
		g.collect(gone)
		for _, d := range deleting {
			g.eraseDocument(d.ID, 0)
		}
	})
}

// unneeded takes those blobs out of a list that a document refers to.
func (g *kbGrain) unneeded(blobs []string) []string {
	if len(blobs) == 0 {
		return nil
	}
	keep := make(map[string]bool)
	for d := range g.kb.All {
		for _, b := range sourcesOf(d) {
			keep[b] = true
		}
	}
	return slices.DeleteFunc(blobs, func(b string) bool { return keep[b] })
}

// sourcesOf are the blobs of a document, also while it is being deleted.
func sourcesOf(d *kb.Document) []string {
	if d.State == kb.StateDeleting {
		return d.Deletion().Garbage.Blobs
	}
	return kb.GarbageBetween(d, nil).Blobs
}

// claimed lists the sources the store has of a knowledge base.
func (g *kbGrain) claimed(ctx context.Context) ([]string, error) {
	return storeio.ListAll(func(after string) ([]string, error) {
		return g.cfg.Blobs.ClaimedBlobs(ctx, g.ID(), after, storeio.PageSize)
	})
}

// needed gives the attempts that documents refer to, and the documents that are
// being deleted.
func (g *kbGrain) needed() (attempts map[string]bool, deleting []*kb.Document) {
	attempts = make(map[string]bool)
	for _, a := range g.buildAttempts() {
		attempts[a] = true
	}
	for d := range g.kb.All {
		if d.State == kb.StateDeleting {
			deleting = append(deleting, d)
			for _, a := range d.Deletion().Garbage.Attempts {
				attempts[a] = true // counted before they go, and not by the sweep
			}
			continue
		}
		for _, a := range kb.GarbageBetween(d, nil).Attempts {
			attempts[a] = true
		}
	}
	return attempts, deleting
}

// leftovers lists the attempts with rows that nobody needs, and all sources; it runs
// beside the mailbox, when the runs of this node that may still write have ended.
func (g *kbGrain) leftovers(ctx context.Context, scope journal.Scope, keep map[string]bool, fence journal.Fence) (gone kb.Garbage, err error) {
	ctx, cancel := context.WithTimeout(ctx, sweepTimeout)
	defer cancel()
	if err := g.cfg.Pipeline.Runs.Wait(ctx, ingest.OfOtherAttempts(scope, keep)); err != nil {
		return gone, err
	}
	there, err := g.cfg.Chunks.AttemptsOf(ctx, scope)
	if err != nil {
		return gone, err
	}
	for _, a := range there {
		if !keep[a.ID] {
			gone.Attempts = append(gone.Attempts, a.ID)
		}
	}
	if gone.Blobs, err = g.claimed(ctx); err != nil || g.cfg.SingleNode {
		return gone, err
	}
	// A successor's attempts and sources are none of these leftovers: what was listed
	// counts if this activation was the owner until then.
	return gone, g.cfg.Store.Verify(ctx, fence)
}

// sweepTimeout bounds how long runs wait for a sweep.
const sweepTimeout = 10 * time.Second

// scope is this incarnation's bulk data.
func (g *kbGrain) scope() journal.Scope { return journal.Scope{Tenant: g.ID().Tenant, UID: g.kb.UID()} }
