package search

import (
	"context"
	"slices"
)

// candidate is a chunk with both its exact scores.
type candidate struct {
	chunk         uint32
	bm25          float64
	implied       float64 // added to bm25 for the words that name its document
	lift          float64 // see [Parts.Document]
	near          neighbor
	embedded      bool // near is real, not an estimate
	score         float64
	documentBoost float64  // see [Hit.DocumentBoost]
	promoted      bool     // by a rule that overrides scores
	sole          bool     // see [Hit.SoleMatch]
	doc           *docMeta // set by locate, as are version, ordinal and page
	version       int64
	ordinal       int
	page          int
	wordRank      int
	vectorRank    int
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
	return r.addRowMatches(ctx, r.addTitleMatches(r.addSoleMatch(words)))
}

// bestByWords returns the best chunks by BM25. In keyword mode, no hit ranks below the best chunks
// of TopN documents, so a few candidates are usually enough.
func (r *searchRun) bestByWords(ctx context.Context) ([]scoredChunk, error) {
	q := &r.query
	if q.Boost != nil || q.MaxPerDocument > 0 {
		return r.words.best(ctx, r.allowed, q.Candidates)
	}
	if q.Mode == ModeKeyword && q.Diversity == 0 {
		return r.words.best(ctx, r.allowed, q.TopN)
	}
	if few := candidatesPerHit * q.TopN; q.Mode == ModeKeyword && !q.Explain && 2*few <= q.Candidates {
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
	plan.Exact, plan.Why = true, "words only"
	if r.query.Mode == ModeKeyword || len(r.query.Vectors) == 0 {
		return nil, nil
	}
	if r.query.External != nil {
		plan.Exact, plan.Why = false, "vectors searched outside of the index, hits of committed versions kept"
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

// mergeCandidates joins both lists and computes the score that each candidate lacks.
func (r *searchRun) mergeCandidates(words []scoredChunk, near []neighbor) {
	plan := &r.result.Plan
	plan.KeywordCandidates, plan.VectorCandidates = len(words), len(near)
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
	for i, w := range words {
		if next := i + prefetchDistance; r.scan != nil && next < len(words) {
			r.scan.prefetch(r.view, words[next].chunk)
		}
		if seen.has(w.chunk) {
			continue
		}
		c := candidate{chunk: w.chunk, bm25: float64(w.score)}
		if r.scan != nil {
			c.near, c.embedded = r.scan.cosine(r.view, w.chunk)
		} else {
			c.near, c.embedded = r.external[w.chunk]
		}
		if !c.embedded && r.interim != nil {
			c.near, c.embedded = r.interim.cosine(r.view, w.chunk)
		}
		if !c.embedded {
			plan.Pending++
		}
		r.found = append(r.found, c)
	}
	if r.scan == nil && r.external == nil {
		plan.Pending = 0
	}
	r.result.Candidates = len(r.found)
}

// locate resolves a candidate's document, unless it is already known.
func (r *searchRun) locate(c *candidate) {
	if c.doc != nil {
		return
	}
	s := r.view.segmentOf(c.chunk)
	doc := s.seg.docOf(c.chunk - s.base)
	c.doc, c.version, c.page = &s.seg.docs[doc], s.seg.descs[doc].Load().version, int(s.seg.page(c.chunk-s.base))
	c.ordinal = int(c.chunk - s.base - s.seg.docStart[doc])
}
