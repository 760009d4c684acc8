package search

import (
	"cmp"
	"slices"
)

// compare orders candidates by score, and breaks ties by position.
func (r *ranker) compare(a, b *candidate) int {
	if a.score != b.score {
		return cmp.Compare(b.score, a.score)
	}
	if a.promoted != b.promoted { // keyword scores are capped at 1
		return int(flagIf(b.promoted, 1)) - int(flagIf(a.promoted, 1))
	}
	if order := b.order.compare(a.order); order != 0 {
		return order
	}
	if a.bm25 != b.bm25 && a.order.grade < startsTitleWord { // those were selected without their scores
		return cmp.Compare(b.bm25, a.bm25)
	}

	r.view.locate(a)
	r.view.locate(b)
	return chunkPosition{a.doc.id, a.chunk}.compare(chunkPosition{b.doc.id, b.chunk})
}

// sortCandidates returns all candidates, best first.
func (r *ranker) sortCandidates() []*candidate {
	order := make([]*candidate, len(r.found))
	for i := range r.found {
		order[i] = &r.found[i]
	}
	slices.SortFunc(order, r.compare)
	return order
}

// topCandidates returns the sorted candidates that can become hits: those down to the best chunk
// of the TopN-th document. It does not sort the rest, because breaking ties requires looking up
// documents.
func (r *ranker) topCandidates() []*candidate {
	topN := r.query.TopN
	for n := max(2*topN, coveringHits); n < len(r.found); n *= 2 {
		top := newScoreHeap(n, 0)
		for i := range r.found {
			top.offer(float32(r.found[i].score))
		}

		front := make([]*candidate, 0, n+n/2) // with room for ties
		seen := newChunkSet(topN)
		documents := 0
		for i := range r.found {
			if c := &r.found[i]; float32(c.score) >= top.floor() {
				r.view.locate(c)
				front = append(front, c)
				if documents < topN && seen.add(c.chunk-uint32(c.ordinal)) {
					documents++
				}
			}
		}

		if documents == topN {
			slices.SortFunc(front, r.compare)
			return front
		}
	}
	return r.sortCandidates()
}

// buildHits turns the best of the sorted candidates into hits.
func (r *ranker) buildHits(order []*candidate) {
	order = r.limitPerDocument(order)
	if low := slices.IndexFunc(order, func(c *candidate) bool { return c.score < r.query.MinScore }); low >= 0 {
		order = order[:low]
	}

	diversify(r.result, r.query.Diversity, r.query.TopN, order, func(c *candidate) (string, uint32, float64) {
		r.view.locate(c)
		return c.doc.id, c.chunk, c.score
	})
	order = r.keepPlaces(order)

	r.result.Hits = make([]Hit, 0, len(order))
	for _, c := range order {
		r.view.locate(c)
		r.result.Hits = append(r.result.Hits, Hit{
			DocumentID:    c.doc.id,
			Version:       c.version,
			Attempt:       c.doc.attempt,
			chunk:         c.chunk,
			Ordinal:       c.ordinal,
			Page:          c.page,
			Score:         c.score,
			SoleMatch:     c.sole,
			DocumentBoost: c.documentBoost,
			Parts: Parts{
				BM25:       c.bm25,
				Keyword:    r.keywords.keywordScore(c),
				Cosine:     float64(c.near.cosine),
				HasVector:  c.embedded,
				Space:      c.near.space,
				Window:     c.near.window,
				Boost:      c.boost,
				Document:   c.lift,
				Popularity: c.popularity,
			},
		})
	}
}

// limitPerDocument drops from sorted candidates those beyond [Query.MaxPerDocument].
func (r *ranker) limitPerDocument(order []*candidate) []*candidate {
	if r.query.MaxPerDocument == 0 {
		return order
	}
	counts := make(map[*docMeta]int)
	return slices.DeleteFunc(order, func(c *candidate) bool {
		r.view.locate(c)
		counts[c.doc]++
		return counts[c.doc] > r.query.MaxPerDocument
	})
}
