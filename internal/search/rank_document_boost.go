package search

import (
	"math"
	"slices"

	"granary.dev/granary/internal/search/profile"
)

// The document boost raises the chunks of the documents that a query names, see [profileMatcher.matchDocuments]. A
// chunk of a short document is scored as if it had the naming words. The score of a chunk in a long document is
// lifted, because there a single word would not outweigh the similar chunks of other documents.

// markMatchedDocuments gives each candidate the lift of its document, and the identifiers that it implies.
func (r *ranker) markMatchedDocuments() {
	m := &r.keywords.named
	for i := range r.found {
		if c, d := &r.found[i], m.of(r.found[i].chunk); d != nil {
			c.implied = r.lengthCorrection(c.chunk, d)
		}
	}

	for _, id := range m.identifiers {
		t := &wordTerm{idf: id.idf} // a long query drops the words that no text has
		if at := slices.IndexFunc(r.keywords.terms, func(t wordTerm) bool { return t.Word == id.word }); at >= 0 {
			t = &r.keywords.terms[at]
		}

		for i := range r.found {
			c := &r.found[i]
			if d := m.of(c.chunk); d.isIdentifiedBy(id.word) {
				c.lift = max(c.lift, d.lift)
				if !r.view.hasInText(t, c.chunk) {
					c.implied += t.idf * d.match * id.Implied(d.length())
				}
			}
			if c.lift < id.lift && r.mentions(c, &id, t) {
				c.lift = id.lift
			}
		}
	}
}

// mentions reports whether a candidate is about the subject of the named documents, and so shares their lift.
func (r *ranker) mentions(c *candidate, id *identifier, t *wordTerm) bool {
	choosesAmongDocuments := id.IsLong() && isYear(id.word)
	if choosesAmongDocuments || c.bm25 == 0 {
		return false
	}

	// A company's reports of other years have its name too, but the query has chosen among them.
	d := r.view.documentOf(c.chunk)
	_, isRival := slices.BinarySearchFunc(id.docs, docRef(d), profileEntry.compare)
	if isRival && !id.IsMention(r.view.segs[d.seg].seg.chunksOf(d.doc)) {
		return false
	}
	return r.view.hasInText(t, c.chunk)
}

// minCorrectedLift saves the lookups for a correction that would change little.
const minCorrectedLift = 0.1

// lengthCorrection undoes BM25's length normalization where it misleads in a long named document. Its chunks are cut
// to one size, so a short one is a fragment such as a page header, and a table is long only by its figures.
func (r *ranker) lengthCorrection(chunk uint32, d *matchedDocument) (correction float64) {
	s := &r.view.segs[d.seg]
	chunk -= s.base
	length := float64(s.seg.lengths[chunk]) / r.averageLength()
	if isLongProse := length >= 1 && !s.seg.tableChunks().has(chunk); isLongProse || d.lift < minCorrectedLift {
		return 0
	}

	score := func(frequency, length float64) float64 {
		return frequency * (bm25K1 + 1) / (frequency + bm25K1*(1-bm25B+bm25B*length))
	}
	for i := range r.keywords.terms {
		t := &r.keywords.terms[i]
		for j := range t.lists {
			if l := &t.lists[j]; l.seg == d.seg {
				f := float64(l.frequency(chunk))
				correction += t.idf * float64(l.share) * (score(f, interpolate(length, 1, d.lift)) - score(f, length))
			}
		}
	}
	return correction
}

// The constants of the boost suit scores that consist mostly of keywords. Cosines lie much closer together, so with
// a low keyword weight the full lift would act as a filter, while implied words would count for nothing.
const (
	fullLiftWeight = 0.7 // the keyword weight from which the lift is not reduced
	liftFalloff    = 1.5 // the power by which the lift falls with the keyword weight
	impliedBonus   = 2   // scales what implied words get back of the weight that keywords lack
)

// liftMatchedDocuments raises the fused scores of their chunks, and notes by how much.
func (r *ranker) liftMatchedDocuments() {
	m := &r.keywords.named
	if len(m.identifiers) == 0 {
		return
	}

	keywordWeight := r.weightOfKeywordScore()
	w := fullLiftWeight
	if r.result.Plan.Mode == ModeHybrid && r.query.Fusion == FusionConvex {
		w = min(w, keywordWeight)
	}
	strength := math.Pow(w/fullLiftWeight, liftFalloff) * r.ambiguity()

	for i := range r.found {
		c := &r.found[i]
		if c.lift == 0 && c.implied == 0 {
			continue
		}

		before := c.score
		if r.keywords.bound > 0 {
			before -= keywordWeight * (r.keywords.keywordScore(c) - min(1, c.bm25/r.keywords.bound))
			bonus := impliedBonus * m.focus * (fullLiftWeight - w) * max(0, c.implied) / r.keywords.bound
			c.score += (1 - c.score) * min(1, bonus)
		}
		c.score = profile.Lift(c.score, c.lift*strength)
		c.documentBoost = BoostFactor(before, c.score)
	}
}

// decisiveLead halves the lift. It is a share of the best document's keyword score.
const decisiveLead = 0.1

// ambiguity returns how far keywords leave it open which document answers, 0..1. The lift is there to choose among
// documents that look alike. If one is clearly ahead, a word that happens to be in a title must not overrule it.
func (r *ranker) ambiguity() float64 {
	best := r.bestDocuments()
	if best[0] == 0 {
		return 1
	}
	return 1 - saturate((1-best[1]/best[0])/decisiveLead)
}

// weightOfKeywordScore returns the share that [keywordSearch.keywordScore] has in the fused scores.
func (r *ranker) weightOfKeywordScore() float64 {
	if r.result.Plan.Mode == ModeKeyword {
		return 1
	}
	return r.result.Plan.KeywordWeight // 0 unless the fusion is convex
}

// BoostFactor returns [Hit.DocumentBoost] for the scores before and after the boost. It is finite even if the
// hit had no score before.
func BoostFactor(before, after float64) float64 {
	const minScore = 1e-9
	return after / max(minScore, before)
}
