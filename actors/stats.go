package actors

import (
	"granary.dev/granary/actors/retrieval"
	"granary.dev/granary/actors/sched"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/search"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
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

	Queue   kb.Queue // documents of the knowledge bases in memory that are not done
	Permits sched.PermitStats
	Slots   sched.SlotStats

	Indexes search.MemoryStats

	// How tries to tell webhooks of an event ended: it was taken, it is tried again, or it was given up.
	Delivered, Undelivered, GivenUp int64

	EmbedderUnavailable bool // documents wait for the embedding service, and searches go by words
}

// Stats reads the counters. Its cost grows with the number of tenants that are processing documents.
func (g *Grains) Stats() Stats {
	k, t := g.kbs.Stats(), g.tenants.Stats()
	s := Stats{BrokenChains: g.BrokenChains(), ErasedDocuments: k.ErasedDocuments, ErasedKnowledgeBases: k.ErasedKnowledgeBases,
		ErasedTenants: t.ErasedTenants, ErasureFailures: k.ErasureFailures + t.ErasureFailures, PurgeFailures: t.PurgeFailures,
		Ready: k.Ready, Retried: k.Retried, Failed: k.Failed, Queue: k.Queue,
		Delivered: t.Delivered, Undelivered: t.Undelivered, GivenUp: t.GivenUp,
		Indexes: g.cfg.Indexes.Stats(), Permits: g.permits.Stats()}
	if g.cfg.Slots != nil {
		s.Slots = g.cfg.Slots.Stats()
	}
	if g.cfg.EmbedSlots != g.cfg.Slots {
		e := g.cfg.EmbedSlots.Stats()
		s.Slots.Total, s.Slots.InUse, s.Slots.Waiting = s.Slots.Total+e.Total, s.Slots.InUse+e.InUse, s.Slots.Waiting+e.Waiting
	}
	s.EmbedderUnavailable = g.cfg.Outage != nil && g.cfg.Outage().Err != nil
	return s
}

// BrokenChains counts the loads that failed because a journal's hash chain did not verify. Such a grain
// serves nobody until an operator repairs it.
func (g *Grains) BrokenChains() int64 { return g.core.BrokenChains() }

// Builds returns up to limit generations that are being built on this node, oldest first.
func (g *Grains) Builds(limit int) []*granaryv1.GenerationBuild { return g.kbs.Builds(limit) }

// Rerankings returns the cost and effect of reranking for up to limit knowledge bases, the most searched first.
func (g *Grains) Rerankings(limit int) []retrieval.Reranking { return g.searcher.Rerankings(limit) }
