package kbgrain

import (
	"github.com/asynkron/protoactor-go/actor"

	"granary.dev/granary/actors/sched"
	"granary.dev/granary/internal/domain/kb"
)

// placeLostMsg: a run has lost its place, since its tenant could not be reached for too
// long. It ends, and goes on when there is a place again.
type placeLostMsg struct {
	id string
	of *child
}

func (g *kbGrain) placeKey() sched.PermitKey { return g.cfg.Permits.Key(g.ID().Tenant, g.Fence().Node) }

// mostRuns is how many documents the knowledge base may have at work.
func (g *kbGrain) mostRuns() int {
	return min(g.cfg.ChildrenPerKB, max(1, int(g.work.settings.limits.ConcurrentProcessing)))
}

// takePlace gives a place for a run of a document that lacks this, or nil.
func (g *kbGrain) takePlace(id string, c *child, n kb.Need) *sched.Permit {
	lost := func() { g.Tell(&placeLostMsg{id, c}) }
	pl := g.cfg.Permits.TryAcquire(g.placeKey(), sched.Requester{KB: g.ID().ID}, n, g.mostRuns(), lost)
	if pl == nil && g.mayRunExtra(id) {
		return g.cfg.Permits.TryAcquire(g.placeKey(), g.extraAsker(), n, extraRuns, lost)
	}
	return pl
}

// wantPlaces says how many documents wait for a place. One that was wanted and is not any
// more is left to others.
func (g *kbGrain) wantPlaces(w sched.Demand) {
	g.wantExtraPlaces(w)
	some, most := w.Sum() > 0, 0
	if !some && !g.work.wantsPlace {
		return
	}
	if some {
		most = g.mostRuns()
	}
	g.work.wantsPlace = some
	g.cfg.Permits.SetDemand(g.placeKey(), sched.Requester{KB: g.ID().ID}, most, w, func() { g.Tell(&wakeMsg{}) })
}

// waitsForPlace reports whether a document is held up by others of its tenant.
func (g *kbGrain) waitsForPlace(d *kb.Document) bool {
	w := g.work
	return w != nil && w.wantsPlace && w.toRun.has(d.ID) && !d.RetryAt.After(g.cfg.Now()) && g.cfg.Permits.Leased(g.placeKey())
}

func (g *kbGrain) placeLost(ctx actor.Context, m *placeLostMsg) {
	w := g.work
	if w == nil || w.children[m.id] != m.of || !g.CanDecide() {
		return
	}
	g.endRun(ctx, m.id)
	d := g.kb.Document(m.id)
	if d == nil || !d.Running {
		return
	}
	g.record([]kb.Event{&kb.DocumentPaused{ID: d.ID, Version: d.Version}}, nil)
}
