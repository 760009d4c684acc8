package actors

import (
	"github.com/asynkron/protoactor-go/actor"

	"granary.dev/granary/internal/domain/kb"
)

// placeLostMsg: a run has lost its place, since its tenant could not be reached for too
// long. It ends, and goes on when there is a place again.
type placeLostMsg struct {
	id string
	of *child
}

func (g *kbGrain) placeKey() placeKey { return g.deps.places.key(g.id.Tenant, g.fence.Node) }

// mostRuns is how many documents the knowledge base may have at work.
func (g *kbGrain) mostRuns() int {
	return min(g.deps.ChildrenPerKB, max(1, int(g.work.settings.limits.ConcurrentProcessing)))
}

// takePlace gives a place for a run of a document that lacks this, or nil.
func (g *kbGrain) takePlace(id string, c *child, n kb.Need) *place {
	lost := func() { g.tell(&placeLostMsg{id, c}) }
	pl := g.deps.places.take(g.placeKey(), asker{kb: g.id.ID}, n, g.mostRuns(), lost)
	if pl == nil && g.mayRunExtra(id) {
		return g.deps.places.take(g.placeKey(), g.extraAsker(), n, extraRuns, lost)
	}
	return pl
}

// wantPlaces says how many documents wait for a place. One that was wanted and is not any
// more is left to others.
func (g *kbGrain) wantPlaces(w wants) {
	g.wantExtraPlaces(w)
	some, most := w.sum() > 0, 0
	if !some && !g.work.wantsPlace {
		return
	}
	if some {
		most = g.mostRuns()
	}
	g.work.wantsPlace = some
	g.deps.places.want(g.placeKey(), asker{kb: g.id.ID}, most, w, func() { g.tell(&wakeMsg{}) })
}

// waitsForPlace reports whether a document is held up by others of its tenant.
func (g *kbGrain) waitsForPlace(d *kb.Document) bool {
	w := g.work
	return w != nil && w.wantsPlace && w.toRun.has(d.ID) && !d.RetryAt.After(g.deps.Now()) && g.deps.places.leased(g.placeKey())
}

func (g *kbGrain) placeLost(ctx actor.Context, m *placeLostMsg) {
	w := g.work
	if w == nil || w.children[m.id] != m.of || !g.deciding() {
		return
	}
	g.endRun(ctx, m.id)
	d := g.kb.Document(m.id)
	if d == nil || !d.Running {
		return
	}
	g.record([]kb.Event{&kb.DocumentPaused{ID: d.ID, Version: d.Version}}, nil)
}
