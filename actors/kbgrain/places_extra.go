package kbgrain

import (
	"granary.dev/granary/actors/sched"
	"granary.dev/granary/internal/domain/kb"
)

// A small document waits for the store longer than it works, and holds little memory. So of a long
// queue more small ones are at work: they share their commits, and keep the processors busy.
const (
	smallSource = 16 << 10 // bytes
	longQueue   = 64
	extraRuns   = 24
)

// extraAsker counts extra runs apart, so that they never have the places of other documents.
func (g *kbGrain) extraAsker() sched.Requester { return sched.Requester{KB: g.ID().ID + "/extra"} }

// mayRunExtra reports whether a document may have an extra run. One that was at work in a crash may
// not, so that the next crash is counted against few.
func (g *kbGrain) mayRunExtra(id string) bool {
	if len(g.work.toRun.at) < longQueue || g.work.settings.limits.ConcurrentProcessing <= int64(g.mostRuns()+extraRuns) {
		return false
	}
	d := g.kb.Document(id)
	return d != nil && d.Source.Blob != "" && !d.Refetch && d.Source.Size <= smallSource && !d.Running && d.Crashes == 0
}

// wantExtraPlaces says for which of those that wait an extra place would do.
func (g *kbGrain) wantExtraPlaces(all sched.Demand) {
	var w sched.Demand
	for n := kb.NeedWords; n <= kb.NeedVectors; n++ {
		if id, ok := g.work.toRun.first(n); ok && all[n] > 0 && g.mayRunExtra(id) {
			w[n] = all[n]
		}
	}
	if some := w.Sum() > 0; some || g.work.wantsExtra {
		g.work.wantsExtra = some
		g.cfg.Permits.SetDemand(g.placeKey(), g.extraAsker(), extraRuns, w, func() { g.Tell(&wakeMsg{}) })
	}
}

// backlogRuns of a tenant on a node keep its processors busy while some of them wait for the store.
const backlogRuns = 12

// Backlogged tells whether the writes of runs are [journal.Unhurried].
func (g *kbGrain) Backlogged() bool {
	return g.work != nil && len(g.work.children) > 0 && g.cfg.Permits.Running(g.placeKey()) >= backlogRuns
}
