package actors

import (
	"granary.dev/granary/actors/sched"
	"granary.dev/granary/internal/search"
)

// Usage is what one knowledge base uses of a node.
type Usage struct {
	Cores       float64 // that its work has recently kept busy, see [sched.Usage]
	SearchCores float64 // the part of Cores that went into searches
	Memory      search.OwnerUsage
}

// Usage returns the knowledge bases that have recently worked on this node, or hold memory for an index.
func (g *Grains) Usage() map[sched.KnowledgeBase]Usage {
	all := make(map[sched.KnowledgeBase]Usage)
	for owner, memory := range g.cfg.Indexes.Usage() {
		all[sched.KnowledgeBase(owner)] = Usage{Memory: memory}
	}

	searchCores := g.queues.SearchUsage.Cores()
	for id, cores := range g.queues.Usage.Cores() {
		all[id] = Usage{Cores: cores, SearchCores: searchCores[id], Memory: all[id].Memory}
	}
	return all
}
