package kbgrain

import (
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/sched"
	"granary.dev/granary/internal/domain/kb"
)

// atRest reports whether nothing is under way that needs this activation.
func (g *kbGrain) atRest() bool {
	w := g.work
	if !g.Idle() {
		return false
	}
	return w == nil || (len(w.children) == 0 && len(w.sites) == 0 && w.toRun.empty() && len(w.watchers) == 0 && len(w.revisionWaiters) == 0 && len(w.exports) == 0 &&
		len(w.storageWaiters) == 0 && !w.askingStorage && len(w.settingsWaiters) == 0 && w.background == 0 && !w.askingSettings && !w.sweeping &&
		!g.owesBuilds() && (w.beside == nil || !w.beside.loading) &&
		w.snapshots.saving == nil && (w.index == nil || w.index.ready && w.index.renewal == nil))
}

// trim frees what an idle knowledge base does not need: the index goes to its
// snapshot, the working part away. The state stays.
func (g *kbGrain) trim() {
	if !g.atRest() || g.work == nil {
		return
	}
	g.saveForRest(func() {
		if g.work == nil || !g.atRest() || g.work.index != nil && g.work.index.changes > 0 {
			return
		}
		g.dropIndex()
		g.dropWork()
	})
}

// dropWork ends what the working part has outside the mailbox, and forgets it.
func (g *kbGrain) dropWork() {
	w := g.work
	if w == nil {
		return
	}
	for _, t := range []*time.Timer{w.retry, w.grace, w.snapshots.look} {
		if t != nil {
			t.Stop()
		}
	}
	if w.searches != nil {
		w.searches.Close()
	}
	if w.supervisor != nil {
		w.supervisor.Close()
	}
	g.dropBeside(grain.MovedError())
	g.retireFormer()
	g.dropAllSides()
	w.end()
	g.cfg.counts.queue.move(w.queue, kb.Queue{})
	g.cfg.counts.builds.set(w, nil)
	g.work = nil
}

// Passivate ends the activation when it is idle: snapshot, release, stop.
func (g *kbGrain) Passivate() {
	if !g.atRest() || g.HasPendingWork() {
		return
	}
	g.saveForRest(func() {
		if g.atRest() {
			g.Leave()
		}
	})
}

// Drain pauses the runs, so that they do not count as crashes and go on elsewhere.
func (g *kbGrain) Drain(ctx actor.Context) {
	w := g.ensureWork()
	for wt := range w.watchers {
		g.endWatch(wt)
	}
	g.refuseCalls(grain.MovedError())
	g.closeDesk()
	g.stopSites("")
	for id := range w.children {
		g.endRun(ctx, id)
	}
	g.stopBuilds()
	g.wantPlaces(sched.Demand{})
	g.record(g.kb.Pause(), nil)
	for id := range w.exports {
		g.endExport(id)
	}
	if w.background > 0 {
		// What is being erased is garbage for every owner: no harm comes of what
		// goes on after the hand-over. Mostly it ends in time to be done here.
		w.grace = time.AfterFunc(eraseGrace, func() { g.Tell(&backgroundMsg{of: w, done: func() { w.grace = nil }}) })
	}
	w.lastSearches = true
	g.saveSearches(handOffSearches, func() { w.lastSearches = false })
	g.leaveWhenDrained()
}

// eraseGrace is how long a hand-over waits for work beside the mailbox.
const eraseGrace = 200 * time.Millisecond

// leaveWhenDrained goes on with a drain when nothing is under way.
func (g *kbGrain) leaveWhenDrained() {
	w := g.work
	if !g.Drained() || w != nil && (w.lastSearches || w.grace != nil && w.background > 0) {
		return
	}
	leave := func() {
		if g.Drained() {
			g.Leave()
		}
	}
	if !g.cfg.SingleNode && (w == nil || w.index == nil || w.index.changes < worthSaving) {
		leave() // the next owner reads so little faster than this one writes it
		return
	}
	g.saveIndexToLeave(leave)
}

// worthSaving is how many changed documents the index is saved for at a hand-over.
const worthSaving = 64

// Abandon ends everything this activation has outside its mailbox, and answers
// all calls it keeps but those of the commit under way.
func (g *kbGrain) Abandon(ctx actor.Context) {
	w := g.ensureWork()
	for wt := range w.watchers {
		g.endWatch(wt)
	}
	g.dropIndex()
	g.stopSites("")
	for id, c := range w.children {
		g.cfg.Pipeline.Runs.MarkInterrupted(c.run.Attempt)
		g.endRun(ctx, id)
	}
	g.wantPlaces(sched.Demand{})
	for o := range w.owed {
		o.send() // it is committed, and the next activation does what is left
	}
	g.refuseCalls(g.Err())
	g.dropWork()
}

// refuseCalls answers the calls that wait for something and have decided nothing.
func (g *kbGrain) refuseCalls(err error) {
	w := g.ensureWork()
	g.dropBeside(err)
	searches := w.revisionWaiters
	w.revisionWaiters = nil
	for _, r := range searches {
		r.stop()
		r.call.Reply(nil, err)
	}
	settings, storage, placing := w.settingsWaiters, w.storageWaiters, w.placing
	w.settingsWaiters, w.storageWaiters, w.placing = nil, nil, nil
	for p := range placing {
		p.then(err)
	}
	for _, f := range settings {
		f(err)
	}
	for _, s := range storage {
		s.then(err)
	}
}
