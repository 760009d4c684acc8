package kbgrain

import (
	"time"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/internal/domain/kb"
)

// expireBatch is how many documents expire by one write.
const expireBatch = grain.MaxBatchEvents

// expire asks for the deletion of documents whose time is over. Whoever reads looks
// at the clock too, so that none is seen meanwhile.
func (g *kbGrain) expire() {
	if !g.CanDecide() || g.kb.Phase() != kb.PhaseActive {
		return
	}
	now := g.cfg.Now()
	if g.endIdle(now) {
		return
	}
	g.record(g.kb.ExpireVersions(now), nil)
	for {
		events := g.kb.Expire(now, expireBatch)
		if len(events) == 0 || g.Err() != nil {
			return
		}
		w := g.ensureWork()
		w.expiring++
		g.record(events, func(error) { w.expiring-- })
	}
}

// deferUntilExpired reports whether documents that are over are still in the index: then f
// runs when they are not, so that what is found is as much as was asked for.
func (g *kbGrain) deferUntilExpired(f func(), c grain.Call) bool {
	if g.work == nil || g.work.expiring == 0 || g.AllCommitted() {
		return false
	}
	g.AfterCommitted(grain.OrReply(c, f))
	return true
}

// NextDue is when the knowledge base must look at its documents again.
func (g *kbGrain) NextDue() time.Time {
	if g.kb == nil || g.kb.Phase() != kb.PhaseActive {
		return time.Time{}
	}
	next := g.kb.NextExpiry()
	others := []time.Time{g.kb.NextSiteRun(), g.kb.StraysDue(), g.kb.VersionsDue(), g.kb.IdleUntil(g.used)}
	if former := g.kb.FormerGeneration(); former != nil {
		others = append(others, former.Until)
	}
	for _, at := range others {
		if next.IsZero() || !at.IsZero() && at.Before(next) {
			next = at
		}
	}
	return next
}

// find looks a document up that is there and whose time is not over.
func (g *kbGrain) find(id string) (*kb.Document, error) {
	d, err := g.kb.Find(id)
	if err == nil && g.kb.Expired(d, g.cfg.Now()) {
		return nil, kb.NoDocument(g.ID().ID, id)
	}
	return d, err
}
