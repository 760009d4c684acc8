package multisearch

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"granary.dev/granary/actors/retrieval"
	"granary.dev/granary/internal/search"
	"granary.dev/granary/internal/search/recency"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// hit is a member's hit in the merged ranking.
type hit struct {
	*granaryv1.Hit
	signals *nodev1.HitSignals // nil: the search has no stages
	rank    float64            // the score, demoted for diversity

	documentBoost float64 // see [search.Hit.DocumentBoost]
}

// sortByRank puts the hits in their final order.
func sortByRank(hits []*hit) {
	slices.SortStableFunc(hits, func(a, b *hit) int { return cmp.Compare(b.rank, a.rank) })
	search.KeepPlaces(hits, func(h *hit) search.RankedHit {
		return search.RankedHit{Document: h.GetDocument(), Score: h.GetScore(), DocumentBoost: h.documentBoost}
	})
}

// mergeHits weights the members' hits and ranks them. The hits of each member keep their order.
func (r *run) mergeHits() (hits []*hit) {
	for _, m := range r.active() {
		m.weighHits()
		hits = append(hits, m.hits...)
	}
	promoteSoleMatch(hits)
	for _, m := range r.active() {
		m.diversify()
		for i := 1; i < len(m.hits); i++ {
			// A weaker hit may precede a boosted one only because it has a kept place. Those are assigned again
			// among the hits of all members.
			if m.hits[i].documentBoost <= 1 {
				m.hits[i].rank = min(m.hits[i].rank, m.hits[i-1].rank)
			}
		}
	}
	sortByRank(hits)
	return hits
}

func (m *member) weighHits() {
	signals := m.reply.GetHitSignals()
	for i, h := range m.reply.GetSearch().GetHits() {
		if m.weight != 1 && h.GetParts() != nil {
			h.Score, h.Parts.Weight = h.GetScore()*m.weight, &m.weight
		}
		if m.hits = append(m.hits, &hit{Hit: h}); i < len(signals) {
			m.hits[i].signals = signals[i]
			m.hits[i].documentBoost = signals[i].GetDocumentBoost()
		}
	}
}

// promoteSoleMatch puts the only document with the exact word of a one-word query above those of all
// members. Weights and dates apply on top of that.
func promoteSoleMatch(hits []*hit) {
	at := slices.IndexFunc(hits, func(h *hit) bool { return h.signals.GetSoleMatch() })
	if at < 0 {
		return
	}
	factor := func(h *hit) float64 {
		return cmp.Or(h.GetParts().GetWeight(), 1) * cmp.Or(h.GetParts().GetRecency(), 1)
	}
	sole, rival := hits[at], 0.0
	for _, h := range hits {
		if h.GetDocument() != sole.GetDocument() {
			rival = max(rival, h.GetScore()/factor(h))
		}
	}
	sole.Score = factor(sole) * search.Overtake(sole.GetScore()/factor(sole), rival)
	copy(hits[1:], hits[:at]) // it also wins a tie, because scores are capped at 1
	hits[0] = sole
}

// diversify sets the ranks. Like the index, it demotes a hit for each better one of its document that it resembles.
func (m *member) diversify() {
	diversity := m.config().GetRetrieval().GetDiversity()
	byScore := slices.SortedStableFunc(slices.Values(m.hits), func(a, b *hit) int {
		return cmp.Compare(b.GetScore(), a.GetScore())
	})
	for i, h := range byScore {
		h.rank = h.GetScore()
		for _, similarity := range h.signals.GetSeenSimilarities() {
			h.rank *= 1 - diversity*float64(similarity)
		}
		for _, better := range byScore[:i] {
			if better.GetDocument() == h.GetDocument() {
				h.rank *= 1 - diversity*float64(h.signals.GetSimilarities()[better.GetChunk()])
			}
		}
	}
}

// rerank ranks the hits by the reranker's scores times their weights, and applies dates and diversity again.
// If the reranker fails, the hits are unchanged.
func (r *run) rerank(ctx context.Context, hits []*hit) error {
	start := time.Now()
	depth, share := retrieval.RerankBlend(r.Reranker, r.size)
	texts := make([]string, min(depth, len(hits)))
	for i := range texts {
		texts[i] = cmp.Or(
			strings.TrimSpace(strings.Join(append(slices.Clone(hits[i].GetHeadings()), hits[i].GetText()), "\n")),
			"-",
		)
	}
	scores, err := r.Reranker.Scores(ctx, r.corrections.ForModels(r.typed), texts)
	r.recordStep("rerank", start, fmt.Sprintf("%d chunks", len(texts)))
	if err != nil {
		return err
	}
	for i, h := range hits {
		blend := retrieval.Blend{
			FirstStage:    (1 - share) * h.GetScore() / cmp.Or(h.GetParts().GetRecency(), 1),
			DocumentBoost: h.documentBoost,
			Lift:          h.GetParts().GetDocument(),
			Weight:        share * cmp.Or(h.GetParts().GetWeight(), 1) * cmp.Or(h.GetParts().GetPopularity(), 1),
		}
		h.Score, h.documentBoost = blend.With(scores, i)
		h.Parts.Recency = nil
	}
	promoteSoleMatch(hits)
	for _, m := range r.active() {
		m.applyDates(r.corrections.ForModels(r.typed))
		m.diversify()
	}
	sortByRank(hits)
	return nil
}

// applyDates applies the order of editions and the recency boost to scores that have neither.
func (m *member) applyDates(query string) {
	docs := make(map[string]recency.Document)
	for _, h := range m.hits {
		id := h.GetDocument()
		docs[id] = recency.Document{
			ID:      id,
			Name:    h.GetDisplayName(),
			Title:   h.GetTitle(),
			Score:   max(docs[id].Score, h.GetScore()),
			Date:    h.signals.GetDate().AsTime(),
			Interim: h.signals.GetInterim(),
		}
	}
	latest := m.config().GetRetrieval().GetPreferLatest() && recency.AsksForLatest(query)
	editions := recency.Ranking{Latest: latest}.Factors(slices.Collect(maps.Values(docs)))
	for _, h := range m.hits {
		if edition, decay := editions[h.GetDocument()], h.signals.GetDecay(); edition > 0 || decay > 0 {
			factor := cmp.Or(edition, 1) * cmp.Or(decay, 1)
			h.Score, h.Parts.Recency = h.GetScore()*factor, &factor
		}
	}
}
