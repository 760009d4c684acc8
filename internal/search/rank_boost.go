package search

import "granary.dev/granary/internal/search/filter"

// Booster returns a factor for the scores of each document, given the best score of each, by id.
type Booster func(best map[string]float64) map[string]float64

// Decay returns a factor above 0 and up to 1 for the scores of one document. It must not keep d.
type Decay func(d *filter.Document) float64

// boost applies [Query.Boost] to the fused scores.
func (r *ranker) boost() {
	if r.query.Boost == nil {
		return
	}

	best := make(map[string]float64)
	for i := range r.found {
		c := &r.found[i]
		r.view.locate(c)
		best[c.doc.id] = max(best[c.doc.id], c.score)
	}

	factors := r.query.Boost(best)
	for i := range r.found {
		c := &r.found[i]
		if factor, ok := factors[c.doc.id]; ok {
			c.boost = factor
			c.score *= factor
		}
	}
}

// decay applies [Query.Decay] to the fused scores. Decay never raises a score, so it is not asked about a candidate
// that enough documents have already beaten. Such a candidate cannot become a hit, and gets a score of zero.
func (r *ranker) decay() {
	if r.query.Decay == nil {
		return
	}

	// The scores in best exclude the document boost, so that the candidates for a kept place remain.
	best := newScoreHeap(max(r.query.TopN, coveringHits), 0)
	factors := make(map[uint32]float64) // by the first chunk of a document
	var fields filter.Document

	for i := range r.found {
		c := &r.found[i]
		if float32(c.score) < best.floor() && r.groups == nil { // with groups, the better ones may share one hit
			c.score = 0
			continue
		}

		s := r.view.segmentOf(c.chunk)
		doc := s.seg.docOf(c.chunk - s.base)
		first := s.base + s.seg.docStart[doc]

		factor, known := factors[first]
		if !known {
			s.seg.readFields(doc, &fields)
			factor = r.query.Decay(&fields)
			factors[first] = factor
			best.offer(float32(Unboosted(c.score*factor, c.documentBoost)))
		}
		c.boost = factor
		c.score *= factor
	}
}
