package kbgrain

import (
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/sched"
	"granary.dev/granary/internal/domain/kb"
)

const (
	// drainGrace is how long a drain waits for background tasks.
	drainGrace = 200 * time.Millisecond
	// maxReplayedEvents take a load about half a second.
	maxReplayedEvents = 20_000
	// diskFullPoll is the interval between checks whether a full disk has space again.
	diskFullPoll = 2 * time.Second
)

// HasPendingWork implements [grain.Behavior].
func (g *kbGrain) HasPendingWork() bool {
	switch g.kb.Phase() {
	case kb.PhaseActive:
		return g.kb.Importing() || g.kb.Documents.Pending() > 0 || g.kb.Connectors.Running() ||
			g.kb.Documents.Count(kb.StateDeleting) > 0 ||
			!g.kb.Listed() ||
			hasGenerationWork(g.kb) ||
			g.backlog.pending() ||
			g.work != nil && (g.work.collector.hasGarbage() || g.work.rebuilder.hasPendingWork())
	case kb.PhaseDeleting, kb.PhaseDeleted:
		return true
	}
	return false
}

// NextDue implements [grain.Behavior].
func (g *kbGrain) NextDue() time.Time {
	if g.kb == nil || g.kb.Phase() != kb.PhaseActive {
		return time.Time{}
	}
	next := g.kb.Documents.NextExpiry()
	for _, at := range []time.Time{g.kb.Connectors.NextRun(), g.kb.Generations.OrphanSweepDue(), g.kb.Versions.ExpiryDue(), g.kb.IdleUntil(g.lastUse)} {
		next = kb.Earliest(next, at)
	}
	if previous := g.kb.Generations.Former(); previous != nil {
		next = kb.Earliest(next, previous.Until)
	}
	return next
}

// Resume implements [grain.Behavior]. It continues the work that an earlier activation left.
func (g *kbGrain) Resume(ctx actor.Context) {
	if g.work != nil {
		g.work.index.Resume()
	}
	switch g.kb.Phase() {
	case kb.PhaseDeleting, kb.PhaseDeleted:
		g.ensureWork().eraser.eraseAll()
		return
	case kb.PhaseNone:
		return
	}
	if g.kb.Restoring() {
		g.abortInterruptedRestore()
		return
	}
	if !g.kb.Listed() {
		g.ensureWork().registrar.register(func() {})
	}
	g.expire()
	g.refresh.advance(&g.base, g)
	g.syncSites()
	g.endRollbackWindow()
	if g.mayNeedBuilds() {
		g.ensureWork().rebuilder.resume()
		g.Tell(&wakeMsg{})
	}
	if g.kb.Documents.Pending() == 0 && g.kb.Documents.Count(kb.StateDeleting) == 0 && !g.kb.ErasedArchive() {
		return
	}
	w := g.ensureWork()
	w.runner.resume()
	w.collector.sweep()
	g.startDue(ctx)
}

// AfterCommit implements [grain.Behavior]. It applies the effects of committed writes and completes them.
func (g *kbGrain) AfterCommit(ctx actor.Context, done []*grain.Write) {
	w := g.ensureWork()
	w.index.ApplyCommits(done)
	w.replicator.update()
	w.quota.releaseFreed(done)
	w.rebuilder.trackCommits(done)
	w.redactor.trackCommits(done)
	for _, wr := range done {
		for _, e := range wr.Effects {
			w.index.DropStaleOverlays(e)
			w.runner.applyEvent(ctx, e.Event, laneOf(wr))
			g.applyEffect(ctx, e)
		}
		w.collector.settle(wr)
		if wr.InitialLoad > 0 && g.cfg.OnInitialLoad != nil {
			g.cfg.OnInitialLoad(wr.InitialLoad)
		}
		wr.Finish(nil, nil)
	}
	w.collector.removeNext()
	w.runner.countQueue()
	g.Flush()
	w.watchers.notify()
	w.waiters.resumeReady()
	w.notifier.flush()
	g.startDue(ctx)
	// The interval between snapshots grows with their cost, until they are stored page by page.
	every := 1000 + int64(g.kb.Documents.Len())/2
	if g.cfg.Allows(kb.FeaturePagedSnapshots) {
		every = min(every, maxReplayedEvents)
	}
	g.Checkpoint(every)
	g.leaveWhenDrained()
}

// applyEffect tells the parts about one committed event.
func (g *kbGrain) applyEffect(ctx actor.Context, e grain.Effect) {
	w := g.work
	g.refresh.observe(g.kb, e)

	switch ev := e.Event.(type) {
	case *kb.DocumentDeleteRequested:
		w.exports.releaseDocument(ev.ID)
		g.texts.clear()
		w.index.RemoveFromInactive(ev.ID)
		w.eraser.eraseDeleted(ev.ID, e.Before)
	case *kb.DocumentErasing, *kb.DocumentDeleted: // steps of the eraser
	case *kb.GenerationBegun, *kb.GenerationPromoted, *kb.GenerationRolledBack, *kb.GenerationEnded:
		w.index.DropEndedGenerations()
		w.rebuilder.replan()
		if _, isPromotion := ev.(*kb.GenerationPromoted); isPromotion {
			w.vectors.abandonIfLost()
		}
	case *kb.GenerationPaused:
		w.rebuilder.cancelAll()
	case *kb.DeleteRequested:
		w.sites.stopAll()
		w.drafts.close()
		g.texts.clear()
		w.runner.clear(ctx)
		w.rebuilder.cancelAll()
		w.eraser.dropIndex()
		w.eraser.eraseAll()
	default:
		w.collector.enqueue(kb.GarbageBetween(e.Before, e.After), g.texts.replacedBy(&g.base, e.Before, e.After))
	}
}

// wakeMsg tells the grain to look for work that is due.
type wakeMsg struct {
	erasing bool // the wake-up row of an erasure is due
	work    bool // the wake-up row of pending work is due
	index   bool // the wake-up row of an outdated stored index is due
}

// wake starts the work that was waiting for a time or for a dependency. It creates a kbWork only if there is some.
func (g *kbGrain) wake(ctx actor.Context, m *wakeMsg) {
	if !g.Active() || g.Err() != nil {
		return
	}
	// With commits pending, the row of a finished erasure stays and comes due again.
	if m.erasing && (g.kb.Phase() == kb.PhaseNone || g.kb.Phase() == kb.PhaseActive) && g.Owned() && g.AllCommitted() {
		g.ensureWork().eraser.clearWakeup()
	}
	if g.kb.Phase() == kb.PhaseActive && !g.kb.Listed() && g.AllCommitted() &&
		!g.ensureWork().registrar.isRegistering() &&
		!g.Draining() {
		g.work.registrar.register(func() {})
	}
	g.expire()
	if due := g.kb.Generations.OrphanSweepDue(); g.isOpen() && !due.IsZero() && !due.After(g.cfg.Now()) {
		g.ensureWork().collector.sweepOrphans()
	}
	g.endRollbackWindow()
	g.abortStalledImport()
	if m.work && g.sweep.isDue(&g.base) {
		g.ensureWork().collector.sweepOnce()
	}
	if m.work && g.backlog.needsRecovery(&g.base) {
		g.ensureWork().notifier.recoverMarkers()
	}
	if m.index && g.CanDecide() {
		g.ensureWork().index.Repair()
	}
	if g.backlog.isDue(&g.base) {
		g.ensureWork().notifier.flush()
	}
	g.startDue(ctx)
}

// startDue starts site syncs, runs and builds, as far as permits allow. Runs come before builds.
func (g *kbGrain) startDue(ctx actor.Context) {
	g.refresh.advance(&g.base, g)
	g.syncSites()
	w := g.work
	if w == nil {
		return
	}
	defer w.rebuilder.publish()
	defer w.waiting.update(w)
	if !g.isOpen() {
		return
	}
	w.rebuilder.collectUnusedVectors()
	switch {
	case !w.runner.hasQueued() && !w.rebuilder.hasQueued():
		w.runner.setDemand(sched.Demand{})
	case g.cfg.Full():
		w.tasks.wakeAt(g.cfg.Now().Add(diskFullPoll)) // the output of runs could not be stored
	case w.settings.pollActive():
		demand := w.runner.startQueued(ctx)
		demand[kb.PendingReindex] += w.rebuilder.advance(ctx)
		w.runner.setDemand(demand)
	}
}

// isAtRest reports whether nothing in progress needs this activation.
func (g *kbGrain) isAtRest() bool { return g.Idle() && (g.work == nil || g.work.idle()) }

// trim saves the index of an idle knowledge base and drops its kbWork. The state stays in memory, and so does
// a large index.
func (g *kbGrain) trim() {
	if !g.isAtRest() || g.work == nil {
		return
	}
	g.saveWork(func() {
		switch w := g.work; {
		case w == nil || !g.isAtRest():
		case w.index.StaysLoaded():
			w.index.Trim()
		case !w.index.Dirty():
			w.replicator.dismiss()
			g.dropWork()
		}
	})
}

// saveWork stores the search log and the index, which exist only in memory until then, and calls done.
func (g *kbGrain) saveWork(done func()) {
	w := g.work
	if w == nil {
		done()
		return
	}
	w.searchLog.save(grain.CommitTimeout, func() { w.index.Save(done) })
}

func (g *kbGrain) dropWork() {
	g.work.close()
	g.work = nil
}

// Passivate implements [grain.Behavior].
func (g *kbGrain) Passivate() {
	if !g.isAtRest() || g.HasPendingWork() {
		return
	}
	g.saveWork(func() {
		// The node asks again from time to time, so a grain leaves after its large index has been evicted.
		if !g.isAtRest() || g.work != nil && g.work.index.StaysLoaded() {
			return
		}
		if g.work != nil {
			g.work.replicator.dismiss()
		}
		g.Leave()
	})
}

// Drain implements [grain.Behavior]. It pauses the runs, so that they continue on the next owner and do not
// count as crashes.
func (g *kbGrain) Drain(ctx actor.Context) {
	w := g.ensureWork()
	w.watchers.endAll()
	w.failWaiting(grain.MovedError())
	w.drafts.close()
	w.sites.stopAll()
	w.runner.stopAll(ctx)
	w.rebuilder.cancelAll()
	w.runner.setDemand(sched.Demand{})
	g.record(g.kb.Documents.Pause(), nil)
	w.exports.endAll()
	if !w.tasks.idle() {
		// Data that is being erased is garbage for every owner, so a task may safely outlive the hand-off.
		// Most finish within the grace period, which spares the next owner the work.
		w.drainGrace = time.AfterFunc(drainGrace, func() { w.tasks.post(func() { w.drainGrace = nil }) })
	}
	w.savingSearches = true
	w.searchLog.save(drainSearchLogTimeout, func() { w.savingSearches = false })
	g.leaveWhenDrained()
}

// leaveWhenDrained finishes a drain once it has nothing left to wait for.
func (g *kbGrain) leaveWhenDrained() {
	switch w := g.work; {
	case !g.Drained():
	case w == nil:
		g.Leave()
	case w.savingSearches, w.drainGrace != nil && !w.tasks.idle():
	default:
		w.index.SaveForDrain(func() {
			if g.Drained() {
				w.replicator.becomeReplica()
				g.Leave()
			}
		})
	}
}

// Abandon implements [grain.Behavior]. It stops everything that runs off the mailbox, and replies to all calls
// except those of the commit in flight.
func (g *kbGrain) Abandon(ctx actor.Context) {
	w := g.ensureWork()
	w.watchers.endAll()
	w.index.Drop()
	w.sites.stopAll()
	w.runner.interruptAll(ctx)
	w.runner.setDemand(sched.Demand{})
	for r := range w.deferred {
		r.send() // the write is committed, and the next activation does the follow-up step
	}
	w.failWaiting(g.Err())
	g.dropWork()
}
