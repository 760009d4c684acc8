package retrieval

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"granary.dev/granary/internal/search"
)

// Reranker judges how well texts answer a question, 0..1.
type Reranker interface {
	Scores(ctx context.Context, question string, texts []string) ([]float64, error)
}

// judged is how many hits a reranker looks at, unless more are wanted: one request of any
// service, and about as much as one that has no GPU does in its time.
const judged = 32

// reranks tells whether a reranker decides the order.
func (q *Query) reranks() bool { return q.searcher.Reranker != nil && q.eff.Rerank }

// depth is how many hits the search itself has to find.
func (q *Query) depth() int {
	if !q.reranks() {
		return q.eff.TopN
	}
	return max(q.eff.TopN, judged)
}

// rerank puts hits in the order of the reranker, and leaves the best. One that is away costs
// its order, not the answer, which says so.
func (q *Query) rerank(ctx context.Context, res search.Result) ([]search.Hit, error) {
	found := res.Hits
	best := min(q.eff.TopN, len(found))
	if !q.reranks() || len(found) < 2 || q.unordered {
		return found[:best], nil
	}
	start := time.Now()
	texts, err := q.searched(ctx, found)
	if err != nil || len(texts) == 0 {
		return found[:best], err
	}
	for i, t := range texts {
		if strings.TrimSpace(t) == "" { // it went away meanwhile, and services refuse it
			texts[i] = "-"
		}
	}
	scores, err := q.searcher.Reranker.Scores(ctx, q.request.GetQuery(), texts)
	q.step("rerank", time.Since(start), fmt.Sprintf("%d chunks", len(texts)))
	switch {
	case ctx.Err() != nil:
		return nil, ctx.Err()
	case err != nil:
		q.unordered = true
		return found[:best], nil
	}
	for i := range found {
		found[i].Score = scores[i]
	}
	first := found[0]
	slices.SortStableFunc(found, func(a, b search.Hit) int { return cmp.Compare(b.Score, a.Score) })
	changed := found[0].DocumentID != first.DocumentID || found[0].Ordinal != first.Ordinal
	q.searcher.rerankings.count(q.scope, q.kbID, changed, time.Since(start))
	res.Spread(found, q.eff.Diversity)
	return found[:best], nil
}

// weaker names the weaker method that answered, and says why.
func (q *Query) weaker() (method, message string) {
	if !q.unordered {
		return q.fallback, q.message
	}
	why := "the reranking service did not answer; hits are in the order that they have without it"
	if q.message != "" {
		why = q.message + "; " + why
	}
	return cmp.Or(q.fallback, "fusion_order"), why
}
