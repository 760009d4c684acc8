package search

import (
	"context"
	"slices"
)

// candidate is a chunk with both its exact scores.
type candidate struct {
	chunk    uint32
	bm25     float64
	near     neighbor
	embedded bool // near is real, not an estimate

	score    float64
	boost    float64 // see [Parts.Boost]
	promoted bool    // by a rule that overrides scores
	sole     bool    // see [Hit.SoleMatch]

	// The document boost.
	implied       float64 // added to bm25 for the words that name its document
	lift          float64 // see [Parts.Document]
	documentBoost float64 // see [Hit.DocumentBoost]

	// The place of the chunk, once [searchRun.locate] has looked it up.
	doc     *docMeta
	version int64
	ordinal int
	page    int

	// The ranks in reciprocal rank fusion.
	wordRank   int
	vectorRank int
}

// selectiveFilter is by how much a filter must reduce the chunks, so that testing each posting against it costs
// less than the scores that this saves.
const selectiveFilter = 8

// prepareWordScores sets up the BM25 scores. Posting lists are read only when they are needed.
func (r *searchRun) prepareWordScores(sums *accumulator) {
	r.words = r.view.scoreWords(r.terms, sums, r.averageLength(), r.lengthNormalization())
	if plan := &r.result.Plan; plan.Allowed < plan.Chunks/selectiveFilter {
		r.words.only = slices.Clone(r.allowed)
	}
}

// searchKeywords returns the keyword candidates.
func (r *searchRun) searchKeywords(ctx context.Context) ([]scoredChunk, error) {
	if r.query.Mode == ModeVector {
		return nil, nil
	}
	if err := r.applyPhrases(ctx); err != nil {
		return nil, err
	}

	words, err := r.bestByWords(ctx)
	if err != nil {
		return nil, err
	}

	// The chunks that a rule will promote must be candidates, however low their scores are.
	words = r.addSoleMatch(words)
	words = r.addTitleMatches(words)
	words = r.addPhraseMatches(words)
	return r.addRowMatches(ctx, words)
}

// bestByWords returns the best chunks by BM25. The fewer it asks for, the more postings are skipped.
func (r *searchRun) bestByWords(ctx context.Context) ([]scoredChunk, error) {
	q := &r.query
	isBoosted := q.Boost != nil || q.Decay != nil
	anyMayRise := q.Mode != ModeKeyword || isBoosted || q.MaxPerDocument > 0
	if anyMayRise {
		return r.words.best(ctx, r.allowed, q.Candidates)
	}
	if q.Diversity == 0 {
		return r.words.best(ctx, r.allowed, q.TopN)
	}

	// Diversity never demotes the best chunk of a document, so candidates from TopN documents are enough.
	if few := candidatesPerHit * q.TopN; !q.Explain && 2*few <= q.Candidates {
		best, err := r.words.best(ctx, r.allowed, few)
		if err != nil || len(best) < few || r.view.countDocuments(best, q.TopN) == q.TopN {
			return best, err
		}
	}
	return r.words.best(ctx, r.allowed, q.Candidates)
}

// candidatesPerHit is how many keyword candidates per hit usually span enough documents.
const candidatesPerHit = 3

// countDocuments counts the distinct documents of chunks, up to most.
func (v *View) countDocuments(chunks []scoredChunk, most int) (n int) {
	seen := newChunkSet(most)
	for i := 0; i < len(chunks) && n < most; i++ {
		if seen.add(v.firstOfDocument(chunks[i].chunk)) {
			n++
		}
	}
	return n
}

// searchVectors returns the nearest chunks.
func (r *searchRun) searchVectors(ctx context.Context, words []scoredChunk) ([]neighbor, error) {
	plan := &r.result.Plan
	if r.query.Mode == ModeKeyword || len(r.query.Vectors) == 0 {
		plan.Exact = true
		plan.Why = "words only"
		return nil, nil
	}

	if r.query.External != nil {
		plan.Why = "vectors searched outside of the index, hits of committed versions kept"
		r.external = make(map[uint32]neighbor)
		return r.searchExternal(ctx, r.allowed, words, plan.Allowed < plan.Chunks)
	}

	r.scan = r.view.newScan(r.query.Vectors, r.allowed)
	near, err := r.scan.run(ctx, r.query.Candidates, r.query.TopN)
	if err != nil {
		return nil, err
	}
	r.scan.fillPlan(plan)
	return near, nil
}

// widenCandidates adds the chunks that may become hits although they are not among the best of either list.
func (r *searchRun) widenCandidates(
	ctx context.Context,
	words []scoredChunk,
	near []neighbor,
) (_ []scoredChunk, _ []neighbor, err error) {
	if words, near, err = r.addOtherDocuments(ctx, words, near); err != nil {
		return nil, nil, err
	}
	if words, near, err = r.addMatchedDocuments(ctx, words, near); err != nil {
		return nil, nil, err
	}
	if words, near, err = r.refillCandidates(ctx, words, near); err != nil {
		return nil, nil, err
	}

	near, err = r.addInterimNeighbors(ctx, near)
	return words, near, err
}

// mergeCandidates joins both lists and computes the score that each candidate lacks.
func (r *searchRun) mergeCandidates(words []scoredChunk, near []neighbor) {
	plan := &r.result.Plan
	plan.KeywordCandidates = len(words)
	plan.VectorCandidates = len(near)
	plan.Postings = r.words.postings
	r.found = slices.Grow(r.found, len(words)+len(near))

	seen := newChunkSet(len(near))
	for _, n := range near {
		seen.add(n.chunk)
		r.found = append(r.found, candidate{
			chunk:    n.chunk,
			bm25:     float64(r.words.score(n.chunk)),
			near:     n,
			embedded: true,
		})
	}

	searchedVectors := r.scan != nil || r.external != nil
	for i, w := range words {
		// The vectors of keyword candidates lie anywhere in memory.
		if next := i + prefetchDistance; r.scan != nil && next < len(words) {
			r.scan.prefetch(r.view, words[next].chunk)
		}
		if seen.has(w.chunk) {
			continue
		}

		c := candidate{chunk: w.chunk, bm25: float64(w.score)}
		c.near, c.embedded = r.cosineOf(w.chunk)
		if searchedVectors && !c.embedded {
			plan.Pending++
		}
		r.found = append(r.found, c)
	}
	r.result.Candidates = len(r.found)
}

// cosineOf compares a chunk with the query. It returns false if they have no vectors in a common space.
func (r *searchRun) cosineOf(chunk uint32) (near neighbor, ok bool) {
	if r.scan != nil {
		near, ok = r.scan.cosine(r.view, chunk)
	} else {
		near, ok = r.external[chunk]
	}

	if !ok && r.interim != nil {
		return r.interim.cosine(r.view, chunk)
	}
	return near, ok
}

// locate resolves a candidate's document, unless it is already known.
func (r *searchRun) locate(c *candidate) {
	if c.doc != nil {
		return
	}

	s := r.view.segmentOf(c.chunk)
	doc := s.seg.docOf(c.chunk - s.base)
	c.doc = &s.seg.docs[doc]
	c.version = s.seg.descs[doc].Load().version
	c.page = int(s.seg.page(c.chunk - s.base))
	c.ordinal = int(c.chunk - s.base - s.seg.docStart[doc])
}
