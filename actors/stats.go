package actors

import (
	"sync/atomic"

	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/search"
)

// Stats count what the grains of a node did since its start, and what they do now.
type Stats struct {
	BrokenChains int64 // loads that failed since the hash chain of the journal did not hold

	ErasedDocuments, ErasedKnowledgeBases, ErasedTenants int64 // erasures that are over
	// Steps of erasures that failed and are repeated: of documents and knowledge bases,
	// and of whole tenants.
	ErasureFailures, PurgeFailures int64

	// How runs ended that process documents: it is ready, it failed and is tried again, or it
	// was given up.
	Ready, Retried, Failed int64

	Queue  kb.Queue // documents of the knowledge bases in memory that are not done
	Places PlaceStats
	Slots  SlotStats

	Indexes search.MemoryStats

	// How tries to tell webhooks of an event ended: it was taken, it is tried again, or it was given up.
	Delivered, Undelivered, GivenUp int64

	EmbedderAway bool // documents wait for the embedding service, and searches go by words
}

// PlaceStats are the places of processing that this node has of its tenants' limits.
type PlaceStats struct {
	Granted int64 // by tenants
	InUse   int64 // by runs
	Waiting int64 // knowledge bases that could use one
}

// SlotStats are the node's own slots, which units of work of runs take in turn.
type SlotStats struct{ Total, InUse, Waiting int64 }

// Stats reads the counters. It costs a look at each tenant that is at work.
func (g *Grains) Stats() Stats {
	s := g.deps.counts.stats()
	s.Indexes = g.deps.Indexes.Stats()
	s.Places = g.deps.places.stats()
	if g.deps.Slots != nil {
		s.Slots = g.deps.Slots.Stats()
	}
	if g.deps.EmbedSlots != g.deps.Slots {
		e := g.deps.EmbedSlots.Stats()
		s.Slots.Total, s.Slots.InUse, s.Slots.Waiting = s.Slots.Total+e.Total, s.Slots.InUse+e.InUse, s.Slots.Waiting+e.Waiting
	}
	s.EmbedderAway = g.deps.Outage != nil && g.deps.Outage().Err != nil
	return s
}

// counts are the counters of a node's grains.
type counts struct {
	brokenChains                                         atomic.Int64
	erasedDocuments, erasedKnowledgeBases, erasedTenants atomic.Int64
	erasureFailures, purgeFailures                       atomic.Int64
	ready, retried, failed                               atomic.Int64
	delivered, undelivered, givenUp                      atomic.Int64
	rerankings                                           rerankings
	builds                                               shownBuilds
	queue                                                queue
}

// queue is the sum of the knowledge bases' queues.
type queue struct{ waiting, running, again atomic.Int64 }

// move replaces what one of them has.
func (q *queue) move(was, is kb.Queue) {
	if was == is {
		return
	}
	q.waiting.Add(is.Waiting - was.Waiting)
	q.running.Add(is.Running - was.Running)
	q.again.Add(is.Again - was.Again)
}

// countQueue keeps the node's counters in step with what this knowledge base has to do.
func (g *kbGrain) countQueue() {
	w, is := g.busy(), g.kb.Queue()
	g.deps.counts.queue.move(w.queue, is)
	w.queue = is
}

// letter counts a try to deliver one.
func (c *counts) letter(d *delivery) {
	switch {
	case d.Given:
		c.delivered.Add(1)
	case d.Up:
		c.givenUp.Add(1)
	default:
		c.undelivered.Add(1)
	}
}

func (c *counts) stats() Stats {
	return Stats{BrokenChains: c.brokenChains.Load(), ErasedDocuments: c.erasedDocuments.Load(), ErasedKnowledgeBases: c.erasedKnowledgeBases.Load(),
		ErasedTenants: c.erasedTenants.Load(), ErasureFailures: c.erasureFailures.Load(), PurgeFailures: c.purgeFailures.Load(),
		Delivered: c.delivered.Load(), Undelivered: c.undelivered.Load(), GivenUp: c.givenUp.Load(),
		Ready: c.ready.Load(), Retried: c.retried.Load(), Failed: c.failed.Load(),
		Queue: kb.Queue{Waiting: c.queue.waiting.Load(), Running: c.queue.running.Load(), Again: c.queue.again.Load()}}
}

func (p *places) stats() (s PlaceStats) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, t := range p.tenants {
		s.Granted += t.granted
		s.InUse += int64(len(t.running))
		s.Waiting += int64(len(t.waiting))
	}
	return s
}

// Stats tells how the slots are used now.
func (s *Scheduler) Stats() SlotStats {
	s.mu.Lock()
	defer s.mu.Unlock()
	out := SlotStats{Total: int64(s.slots), InUse: int64(s.slots - s.free)}
	for _, t := range s.tenants {
		for _, q := range t.queues {
			for _, k := range q.kbs {
				out.Waiting += int64(len(k.waiters))
			}
		}
	}
	return out
}
