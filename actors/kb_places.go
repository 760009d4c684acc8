package actors

import (
	"github.com/asynkron/protoactor-go/actor"

	"granary.dev/granary/actors/kb"
)

// placeLostMsg: a run has lost its place, since its tenant could not be reached for too
// long. It ends, and goes on when there is a place again.
type placeLostMsg struct {
	id string
	of *child
}

func (g *kbGrain) placeKey() placeKey { return g.deps.places.key(g.id.Tenant, g.fence.Node) }

// A small document waits for the store longer than it works, and holds little memory. So of a long
// queue more small ones are at work: they share their commits, and keep the processors busy.
const (
	smallSource = 16 << 10 // bytes
	longQueue   = 64
	extraRuns   = 24
)

// mostRuns is how many documents the knowledge base may have at work. Extra runs that are under
// way take nobody's place.
func (g *kbGrain) mostRuns() int {
	extra := 0
	for _, c := range g.work.children {
		if c.extra {
			extra++
		}
	}
	return g.runsWith(min(extra, extraRuns))
}

func (g *kbGrain) runsWith(extra int) int {
	return min(g.deps.ChildrenPerKB+extra, max(1, int(g.work.settings.limits.ConcurrentProcessing)))
}

// mayRunExtra reports whether a document may have an extra run. One that was at work in a crash may
// not, so that the next crash is counted against few.
func (g *kbGrain) mayRunExtra(d *kb.Document) bool {
	small := d.Source.Blob != "" && !d.Refetch && d.Source.Size <= smallSource
	return small && len(g.work.toRun.at) >= longQueue && !d.Running && d.Crashes == 0
}

// takePlace gives a place for a run of a document that lacks this, or nil.
func (g *kbGrain) takePlace(id string, c *child, n kb.Need) *place {
	most := g.mostRuns()
	if c.extra {
		most = g.runsWith(extraRuns)
	}
	return g.deps.places.take(g.placeKey(), asker{kb: g.id.ID}, n, most, func() { g.tell(&placeLostMsg{id, c}) })
}

// wantPlaces says how many documents wait for a place. One that was wanted and is not any
// more is left to others.
func (g *kbGrain) wantPlaces(w wants) {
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
