package actors

import (
	"granary.dev/granary/actors/offload"
	"granary.dev/granary/actors/replication"
	"granary.dev/granary/actors/retrieval"
	"granary.dev/granary/actors/sched"
	"granary.dev/granary/actors/sourcesync"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/search"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// Stats holds the counters of a node's grains since it started, and their current gauges.
type Stats struct {
	BrokenChains int64 // loads that failed because the journal's hash chain did not verify

	ErasedDocuments, ErasedKnowledgeBases, ErasedTenants int64 // completed erasures
	// Failed erasure steps, which are retried: of documents, files and knowledge bases, and of tenants.
	ErasureFailures, PurgeFailures int64

	// Document runs by outcome: ready, failed and retried, or failed permanently.
	Ready, Retried, Failed int64

	Queue   kb.Queue // unfinished documents of the active knowledge bases
	Permits sched.PermitStats
	Slots   sched.SlotStats
	Steps   offload.Stats

	Indexes    search.MemoryStats
	Backfills  int64 // of the rescoring model
	Connectors sourcesync.Stats
	Replicas   replication.Stats

	// Webhook delivery attempts by outcome: accepted, to be retried, or given up.
	Delivered, Undelivered, GivenUp int64

	EmbedderUnavailable bool // documents wait for the embedding service, and searches fall back to keyword search
}

// Stats reads the counters. Its cost grows with the number of tenants that are processing documents.
func (g *Grains) Stats() Stats {
	k, t, w := g.kbs.Stats(), g.tenants.Stats(), g.tenants.Webhooks.Stats()
	s := Stats{
		BrokenChains:         g.BrokenChains(),
		ErasedDocuments:      k.ErasedDocuments,
		ErasedKnowledgeBases: k.ErasedKnowledgeBases,
		ErasedTenants:        t.ErasedTenants,
		ErasureFailures:      k.ErasureFailures + t.ErasureFailures,
		PurgeFailures:        t.PurgeFailures,
		Ready:                k.Ready,
		Retried:              k.Retried,
		Failed:               k.Failed,
		Queue:                k.Queue,
		Delivered:            w.Delivered,
		Undelivered:          w.Undelivered,
		GivenUp:              w.GivenUp,
		Indexes:              g.cfg.Indexes.Stats(),
		Backfills:            g.kbs.Indexes.Backfills(),
		Permits:              g.permits.Stats(),
		Connectors:           g.syncs.Stats(),
		Replicas:             g.kbs.Replication.Stats(),
	}
	if g.cfg.Slots != nil {
		s.Slots = g.cfg.Slots.Count()
	}
	if g.cfg.EmbedSlots != g.cfg.Slots {
		e := g.cfg.EmbedSlots.Count()
		s.Slots.Total, s.Slots.InUse, s.Slots.Waiting = s.Slots.Total+e.Total, s.Slots.InUse+e.InUse, s.Slots.Waiting+e.Waiting
	}
	if d := g.pipeline.Dispatcher; d != nil {
		s.Steps = d.Stats()
	}
	s.EmbedderUnavailable = g.cfg.Outage != nil && g.cfg.Outage().Err != nil
	return s
}

// BrokenChains counts the loads that failed because a journal's hash chain did not verify. Such a grain
// is unavailable until an operator repairs it.
func (g *Grains) BrokenChains() int64 { return g.core.BrokenChains() }

// Builds returns up to limit generations that are being built on this node, oldest first.
func (g *Grains) Builds(limit int) []*granaryv1.GenerationBuild { return g.kbs.Builds(limit) }

// Rerankings returns the cost and effect of reranking for up to limit knowledge bases, the most searched first.
func (g *Grains) Rerankings(limit int) []retrieval.RerankStats { return g.searcher.Rerankings(limit) }
