package search

import (
	"cmp"
	"context"
	"math"
	"slices"

	"granary.dev/granary/internal/search/profile"
)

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
	var left []bitmap
	limit := 0
	for _, d := range best[:min(len(best), maxSearchedDocuments)] {
		chunks := r.missingChunks(&d, words, near)
		if len(chunks) == 0 || len(chunks) <= documentCandidates && r.external == nil { // faster than a search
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

// missingChunks returns the allowed chunks of a document that are in neither list.
func (r *searchRun) missingChunks(d *matchedDocument, words []scoredChunk, near []neighbor) (out []uint32) {
	taken := newBitmap(int(d.chunks.to - d.chunks.from))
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

// discountIdentifiers lowers the weights of the words that lift their documents. Among the chunks of a company's
// report, its name says little.
func (m *documentMatches) discountIdentifiers(terms []wordTerm) {
	for _, id := range m.identifiers {
		terms[slices.IndexFunc(terms, func(t wordTerm) bool { return t.Word == id.word })].idf *= 1 - id.lift*id.Reach()/2
	}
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
					c.implied += t.idf * d.match * id.Implied(int(d.chunks.to-d.chunks.from))
				}
			}
			if c.lift < id.lift && (!id.IsLong() || !isYear(id.word)) && c.bm25 > 0 &&
				id.IsMention(r.view.documentLength(c.chunk)) &&
				r.view.hasInText(t, c.chunk) {
				c.lift = id.lift
			}
		}
	}
}

// documentLength returns the number of chunks in the document that has a chunk.
func (v *View) documentLength(chunk uint32) int {
	s := v.segmentOf(chunk)
	return s.seg.chunksOf(s.seg.docOf(chunk - s.base))
}

// liftMatchedDocuments raises the fused scores of their chunks.
//
// The constants of the boost suit scores that consist mostly of keywords. Cosines lie much closer together, so with
// a low keyword weight the full lift would act as a filter, while implied words would count for nothing.
func (r *searchRun) liftMatchedDocuments() {
	m, w := &r.result.matches, namedKeywordWeight
	if len(m.identifiers) == 0 {
		return
	}
	if r.result.Plan.Mode == ModeHybrid && r.query.Fusion == FusionConvex {
		w = min(w, r.result.Plan.KeywordWeight)
	}
	strength := math.Pow(w/namedKeywordWeight, 1.5)
	for i := range r.found {
		c := &r.found[i]
		if r.bound > 0 {
			c.score += (1 - c.score) * min(1, 2*m.focus*(namedKeywordWeight-w)*c.implied/r.bound)
		}
		c.score = profile.Lift(c.score, c.lift*strength)
	}
}
