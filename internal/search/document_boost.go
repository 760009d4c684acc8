package search

import (
	"cmp"
	"context"
	"math"
	"slices"

	"granary.dev/granary/internal/search/profile"
)

// The document boost raises the chunks of the documents that a query names, see [searchRun.matchDocuments]. A
// chunk of a short document is scored as if it had the naming words. The score of a chunk in a long document is
// lifted, because there a single word would not outweigh the similar chunks of other documents.

// Similar chunks of other documents may fill the candidate lists, so the best matched documents get their own.
const (
	maxSearchedDocuments = 4
	minSearchedMatch     = 0.5
	documentCandidates   = 32 // of one document, in each list
)

// addMatchedDocuments adds candidates of the best matched documents to both lists.
func (r *searchRun) addMatchedDocuments(
	ctx context.Context,
	words []scoredChunk,
	near []neighbor,
) (_ []scoredChunk, _ []neighbor, err error) {
	var left []bitmap
	limit := 0
	for _, d := range r.bestMatchedDocuments() {
		chunks := r.missingChunks(&d, words, near)

		// Scoring a few chunks is faster than a search, but an external store has no cosines for them.
		isFew := len(chunks) <= documentCandidates && r.external == nil
		if isFew || len(chunks) == 0 {
			for _, c := range chunks {
				words = append(words, scoredChunk{chunk: c, score: r.words.score(c)})
			}
			continue
		}

		for len(left) < len(r.view.segs) {
			left = append(left, newBitmap(r.view.segs[len(left)].seg.Chunks()))
		}
		for _, c := range chunks {
			left[d.seg].set(c - r.view.segs[d.seg].base)
		}
		limit += documentCandidates
	}

	if limit == 0 {
		return words, near, nil
	}
	return r.addCandidates(ctx, left, limit, words, near)
}

// bestMatchedDocuments returns the documents that get candidates of their own.
func (r *searchRun) bestMatchedDocuments() []matchedDocument {
	best := slices.DeleteFunc(slices.Clone(r.result.matches.documents), func(d matchedDocument) bool {
		return d.match < minSearchedMatch
	})
	slices.SortFunc(best, func(a, b matchedDocument) int {
		return cmp.Or(
			cmp.Compare(b.match, a.match),
			cmp.Compare(b.score, a.score),
			r.view.compareChunks(a.chunks.from, b.chunks.from),
		)
	})
	return best[:min(len(best), maxSearchedDocuments)]
}

// missingChunks returns the allowed chunks of a document that are in neither list.
func (r *searchRun) missingChunks(d *matchedDocument, words []scoredChunk, near []neighbor) (out []uint32) {
	taken := newBitmap(d.length())
	take := func(c uint32) {
		if d.chunks.from <= c && c < d.chunks.to {
			taken.set(c - d.chunks.from)
		}
	}
	for _, w := range words {
		take(w.chunk)
	}
	for _, n := range near {
		take(n.chunk)
	}

	for c := d.chunks.from; c < d.chunks.to; c++ {
		if !taken.has(c-d.chunks.from) && r.isAllowed(d.seg, c-r.view.segs[d.seg].base) {
			out = append(out, c)
		}
	}
	return out
}

// markMatchedDocuments gives each candidate the lift of its document, and the identifiers that it implies.
func (r *searchRun) markMatchedDocuments() {
	m := &r.result.matches
	for _, id := range m.identifiers {
		t := &wordTerm{idf: id.idf} // a long query drops the words that no text has
		if at := slices.IndexFunc(r.terms, func(t wordTerm) bool { return t.Word == id.word }); at >= 0 {
			t = &r.terms[at]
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
func (r *searchRun) mentions(c *candidate, id *identifier, t *wordTerm) bool {
	choosesAmongDocuments := id.IsLong() && isYear(id.word)
	if choosesAmongDocuments || c.bm25 == 0 {
		return false
	}
	return id.IsMention(r.view.documentLength(c.chunk)) && r.view.hasInText(t, c.chunk)
}

// documentLength returns the number of chunks in the document that has a chunk.
func (v *View) documentLength(chunk uint32) int {
	s := v.segmentOf(chunk)
	return s.seg.chunksOf(s.seg.docOf(chunk - s.base))
}

// The constants of the boost suit scores that consist mostly of keywords. Cosines lie much closer together, so with
// a low keyword weight the full lift would act as a filter, while implied words would count for nothing.
const (
	liftFalloff  = 1.5 // the power by which the lift falls with the keyword weight
	impliedBonus = 2   // scales what implied words get back of the weight that keywords lack
)

// liftMatchedDocuments raises the fused scores of their chunks, and notes by how much.
func (r *searchRun) liftMatchedDocuments() {
	m := &r.result.matches
	if len(m.identifiers) == 0 {
		return
	}

	keywordWeight := r.weightOfKeywordScore()
	w := namedKeywordWeight
	if r.result.Plan.Mode == ModeHybrid && r.query.Fusion == FusionConvex {
		w = min(w, keywordWeight)
	}
	strength := math.Pow(w/namedKeywordWeight, liftFalloff)

	for i := range r.found {
		c := &r.found[i]
		if c.lift == 0 && c.implied == 0 {
			continue
		}

		before := c.score
		if r.bound > 0 {
			before -= keywordWeight * (r.keywordScore(c) - min(1, c.bm25/r.bound))
			c.score += (1 - c.score) * min(1, impliedBonus*m.focus*(namedKeywordWeight-w)*c.implied/r.bound)
		}
		c.score = profile.Lift(c.score, c.lift*strength)
		c.documentBoost = BoostFactor(before, c.score)
	}
}

// weightOfKeywordScore returns the share that [searchRun.keywordScore] has in the fused scores.
func (r *searchRun) weightOfKeywordScore() float64 {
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
