package retrieval

import (
	"cmp"
	"slices"
	"sync"
	"time"

	"granary.dev/granary/internal/domain/storeapi"
)

// RerankStats counts the cost and the effect of reranking in one knowledge base.
type RerankStats struct {
	Tenant, KnowledgeBase string
	Searches              int64
	Changed               int64 // searches whose top hit the reranker changed
	Took                  time.Duration
}

// maxRerankCounters bounds the number of knowledge bases that are counted. Later ones are ignored.
const maxRerankCounters = 10_000

// rerankCounters holds the counters of each knowledge base.
type rerankCounters struct {
	mu      sync.Mutex
	byScope map[storeapi.Scope]*RerankStats
}

func (r *rerankCounters) add(scope storeapi.Scope, id string, changed bool, took time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	c := r.byScope[scope]
	if c == nil {
		if len(r.byScope) >= maxRerankCounters {
			return
		}
		if r.byScope == nil {
			r.byScope = make(map[storeapi.Scope]*RerankStats)
		}
		c = &RerankStats{Tenant: scope.Tenant, KnowledgeBase: id}
		r.byScope[scope] = c
	}
	c.Searches++
	c.Took += took
	if changed {
		c.Changed++
	}
}

// Rerankings returns this node's counters for up to limit knowledge bases, those with the most searches
// first.
func (s *Searcher) Rerankings(limit int) []RerankStats {
	r := &s.rerankCounters
	r.mu.Lock()
	all := make([]RerankStats, 0, len(r.byScope))
	for _, c := range r.byScope {
		all = append(all, *c)
	}
	r.mu.Unlock()
	slices.SortFunc(all, func(a, b RerankStats) int {
		return cmp.Or(
			cmp.Compare(b.Searches, a.Searches),
			cmp.Compare(a.Tenant, b.Tenant),
			cmp.Compare(a.KnowledgeBase, b.KnowledgeBase),
		)
	})
	return all[:min(limit, len(all))]
}
