package retrieval

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"granary.dev/granary/internal/fair"
	"granary.dev/granary/internal/search"
	"granary.dev/granary/internal/search/profile"
)

// Reranker scores the relevance of texts to a query, from 0 to 1.
type Reranker interface {
	Scores(ctx context.Context, query string, texts []string) ([]float64, error)
}

// BlendingReranker is a reranker that is too slow for all hits and too small to be trusted alone. It scores
// the first depth hits, and its scores are averaged with those of the first stage, with this weight.
type BlendingReranker interface {
	Reranker
	Blend() (depth int, weight float64)
}

// rerankDepth is how many hits are reranked, unless the request asks for more. It fits into one request of
// any reranking service, and is about what a service without a GPU handles within its timeout.
const rerankDepth = 32

// usesReranker reports whether a reranker orders the hits.
func (q *Query) usesReranker() bool { return q.searcher.Reranker != nil && q.target.Config.Rerank }

// searchDepth returns how many hits to retrieve from the index.
func (q *Query) searchDepth() int {
	if !q.usesReranker() {
		return q.target.Config.TopN
	}
	depth, _ := RerankBlend(q.searcher.Reranker, q.target.Config.TopN)
	return max(q.target.Config.TopN, depth)
}

// RerankBlend returns how many hits are reranked to find the top N, and the reranker's share of their scores.
func RerankBlend(reranker Reranker, topN int) (depth int, weight float64) {
	if r, ok := reranker.(BlendingReranker); ok {
		return r.Blend()
	}
	return max(topN, rerankDepth), 1
}

// rerank orders the hits by the reranker's scores and returns the top N. If the reranker fails, the hits
// keep their order and the response says so.
func (q *Query) rerank(ctx context.Context, res search.Result, boost search.Booster, topN int) ([]search.Hit, error) {
	found := res.Hits
	best := min(topN, len(found))
	if !q.usesReranker() || len(found) < 2 || q.status.rerankFailed {
		return found[:best], nil
	}

	start := time.Now()
	depth, weight := RerankBlend(q.searcher.Reranker, topN)
	texts, err := q.loadPassages(ctx, found[:min(depth, len(found))])
	if err != nil || len(texts) == 0 {
		return found[:best], err
	}
	for i, t := range texts {
		if strings.TrimSpace(t) == "" { // the chunk was deleted meanwhile, and services reject empty texts
			texts[i] = "-"
		}
	}

	paused := fair.Pause(ctx) // a reranker has a fair queue of its own
	scores, err := q.searcher.Reranker.Scores(ctx, q.text(), texts)
	paused.Resume()
	q.recordStep("rerank", time.Since(start), fmt.Sprintf("%d chunks", len(texts)))
	switch {
	case ctx.Err() != nil:
		return nil, ctx.Err()
	case err != nil:
		q.status.rerankFailed = true
		return found[:best], nil
	}

	for i := range found {
		h := &found[i]
		blend := Blend{
			FirstStage:    (1 - weight) * h.Score / cmp.Or(h.Parts.Boost, 1),
			DocumentBoost: h.DocumentBoost,
			Lift:          h.Parts.Document,
			Weight:        weight * cmp.Or(h.Parts.Popularity, 1),
		}
		h.Score, h.DocumentBoost = blend.With(scores, i)
	}

	// The new scores have undone the rules that the index applied last, so those apply again in their order.
	promoteSoleMatch(found)
	reboost(found, boost)

	first := found[0]
	slices.SortStableFunc(found, func(a, b search.Hit) int { return cmp.Compare(b.Score, a.Score) })
	changed := found[0].DocumentID != first.DocumentID || found[0].Ordinal != first.Ordinal
	q.searcher.rerankCounters.add(q.target.Scope, q.target.KB, changed, time.Since(start))

	res.Diversify(found, q.target.Config.Diversity)
	search.KeepPlaces(found, func(h search.Hit) search.RankedHit {
		return search.RankedHit{Document: h.DocumentID, Score: h.Score, DocumentBoost: h.DocumentBoost}
	})
	return found[:best], nil
}

// Blend is what the score of a reranked hit consists of, apart from the reranker's score.
type Blend struct {
	FirstStage    float64 // the weighted score before reranking
	DocumentBoost float64 // the factor in FirstStage
	Lift          float64 // see [search.Parts.Document]
	Weight        float64 // of the reranker's score
}

// With returns the new score of the hit at a position, and the factor of the document boost in it. A hit
// that the reranker has not read counts as if it had scored 0.
func (b Blend) With(scores []float64, at int) (score, documentBoost float64) {
	reranked := 0.0
	if at < len(scores) {
		reranked = scores[at]
	}

	// A reranker sees only the chunk, and cannot know that the query names its document.
	score = b.FirstStage + b.Weight*profile.Lift(reranked, b.Lift)
	unboosted := search.Unboosted(b.FirstStage, b.DocumentBoost) + b.Weight*reranked
	return score, search.BoostFactor(unboosted, score)
}

// promoteSoleMatch puts the only document with the exact word of a one-word query back on top.
func promoteSoleMatch(hits []search.Hit) {
	at := slices.IndexFunc(hits, func(h search.Hit) bool { return h.SoleMatch })
	if at < 0 {
		return
	}
	rival := 0.0
	for _, h := range hits {
		if h.DocumentID != hits[at].DocumentID {
			rival = max(rival, h.Score)
		}
	}
	hits[at].Score = search.Overtake(hits[at].Score, rival)
}
