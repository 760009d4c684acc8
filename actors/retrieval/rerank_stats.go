package retrieval

import (
	"cmp"
	"slices"
	"sync"
	"time"

	"granary.dev/granary/internal/domain/journal"
)

// Reranking is what reranking cost and brought in a knowledge base.
type Reranking struct {
	Tenant, KnowledgeBase string
	Searches              int64
	Changed               int64 // searches whose first hit is another one by it
	Took                  time.Duration
}

// mostRerankings bounds the knowledge bases that are counted; the first ones are.
const mostRerankings = 10_000

// rerankings counts by knowledge base.
type rerankings struct {
	mu sync.Mutex
	of map[journal.Scope]*Reranking
}

func (r *rerankings) count(scope journal.Scope, id string, changed bool, took time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	c := r.of[scope]
	if c == nil {
		if len(r.of) >= mostRerankings {
			return
		}
		if r.of == nil {
			r.of = make(map[journal.Scope]*Reranking)
		}
		c = &Reranking{Tenant: scope.Tenant, KnowledgeBase: id}
		r.of[scope] = c
	}
	c.Searches++
	c.Took += took
	if changed {
		c.Changed++
	}
}

// Rerankings returns what reranking cost and brought on this node, the knowledge bases with the
// most searches first, up to limit.
func (s *Searcher) Rerankings(limit int) []Reranking {
	r := &s.rerankings
	r.mu.Lock()
	all := make([]Reranking, 0, len(r.of))
	for _, c := range r.of {
		all = append(all, *c)
	}
	r.mu.Unlock()
	slices.SortFunc(all, func(a, b Reranking) int {
		return cmp.Or(cmp.Compare(b.Searches, a.Searches), cmp.Compare(a.Tenant, b.Tenant), cmp.Compare(a.KnowledgeBase, b.KnowledgeBase))
	})
	return all[:min(limit, len(all))]
}
