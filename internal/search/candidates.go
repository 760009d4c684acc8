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

	score      float64
	boost      float64 // see [Parts.Boost]
	popularity float64 // see [Parts.Popularity]
	promoted   bool    // by a rule that overrides scores
	sole       bool    // see [Hit.SoleMatch]
	order      orderMatch

	// The document boost.
	implied       float64 // added to bm25 for the words that name its document, and for its length
	lift          float64 // see [Parts.Document]
	documentBoost float64 // see [Hit.DocumentBoost]
	onlyInName    float64 // see [ranker.creditFileNames]

	// The place of the chunk, once [View.locate] has looked it up.
	doc     *docMeta
	version int64
	ordinal int
	page    int

	// The ranks in reciprocal rank fusion.
	wordRank   int
	vectorRank int
}

// collector is the stage that gathers the candidates of a search in two lists.
type collector struct {
	*scope
	keywords *keywordSearch
	exact    *exactMatcher
	vectors  *vectorSearch
	plan     *Plan

	words []scoredChunk // the best by keywords
	near  []neighbor    // the best by vectors

	isComplete bool // no further chunk can become a hit
}

func newCollector(keywords *keywordSearch, plan *Plan) *collector {
	return &collector{
		scope:    keywords.scope,
		keywords: keywords,
		exact:    &exactMatcher{scope: keywords.scope, keywords: keywords},
		vectors:  &vectorSearch{scope: keywords.scope, plan: plan},
		plan:     plan,
	}
}

func (col *collector) addKeywordMatches(ctx context.Context) (err error) {
	if col.query.Mode == ModeVector {
		return nil
	}

	// The first letters of a query match most documents, but usually also start enough titles.
	best, enough := col.exact.matchTitleStarts()
	col.isComplete = enough
	if !enough {
		starts := best
		if best, err = col.keywords.bestByWords(ctx); err != nil {
			return err
		}
		if best, err = col.addByFields(ctx, best); err != nil {
			return err
		}
		for _, s := range starts {
			best = col.keywords.withCandidate(best, s.chunk)
		}
	}

	col.words, err = col.exact.addMatches(ctx, best)
	return err
}

func (col *collector) addNeighbors(ctx context.Context) (err error) {
	col.near, err = col.vectors.searchVectors(ctx, col.words)
	return err
}

// widen adds the chunks that may become hits although they are not among the best of either list.
func (col *collector) widen(ctx context.Context) (err error) {
	if col.isComplete {
		return nil
	}

	if err := col.addOtherDocuments(ctx); err != nil {
		return err
	}
	if err := col.addMatchedDocuments(ctx); err != nil {
		return err
	}
	if err := col.refillCandidates(ctx); err != nil {
		return err
	}
	if err := col.addNearGroups(ctx); err != nil {
		return err
	}

	col.near, err = col.vectors.addInterimNeighbors(ctx, col.near)
	return err
}

// addCandidates adds up to limit of the chunks in left to each list.
func (col *collector) addCandidates(ctx context.Context, left []bitmap, limit int) error {
	words, err := col.keywords.words.best(ctx, left, limit)
	if err != nil {
		return err
	}
	near, err := col.vectors.searchAmong(ctx, left, limit, words)

	col.words = append(col.words, words...)
	col.near = append(col.near, near...)
	return err
}

// merge joins both lists and computes the score that each candidate lacks.
func (col *collector) merge() []candidate {
	col.resolveMode()

	words, near := col.words, col.near
	plan := col.plan
	plan.KeywordCandidates = len(words)
	plan.VectorCandidates = len(near)
	plan.Postings = col.keywords.words.postingsRead()

	col.expectCandidates()

	pooled := &col.keywords.words.sums.found
	found := slices.Grow(*pooled, len(words)+len(near))

	seen := newChunkSet(len(near))
	for _, n := range near {
		seen.add(n.chunk)
		found = append(found, candidate{
			chunk:    n.chunk,
			bm25:     float64(col.keywords.words.score(n.chunk)),
			near:     n,
			embedded: true,
		})
	}

	searchedVectors := col.vectors.scan != nil || col.vectors.external != nil
	for i, w := range words {
		// The vectors of keyword candidates lie anywhere in memory.
		if next := i + prefetchDistance; col.vectors.scan != nil && next < len(words) {
			col.vectors.scan.prefetch(col.view, words[next].chunk)
		}
		if seen.has(w.chunk) {
			continue
		}

		c := candidate{chunk: w.chunk, bm25: float64(w.score)}
		c.near, c.embedded = col.vectors.cosineOf(w.chunk)
		if searchedVectors && !c.embedded {
			plan.Pending++
		}
		found = append(found, c)
	}

	col.keywords.discountRepeatedNames(found)
	*pooled = found
	return found
}

// locate resolves a candidate's document, unless it is already known.
func (v *View) locate(c *candidate) {
	if c.doc != nil {
		return
	}

	s := v.segmentOf(c.chunk)
	doc := s.seg.docOf(c.chunk - s.base)
	c.doc = &s.seg.docs[doc]
	c.version = s.seg.descs[doc].Load().version
	c.page = int(s.seg.page(c.chunk - s.base))
	c.ordinal = int(c.chunk - s.base - s.seg.docStart[doc])
}

// resolveMode determines the mode that can actually be used.
func (col *collector) resolveMode() {
	plan := col.plan
	plan.Mode = col.query.Mode
	if plan.Mode == ModeKeyword {
		return
	}

	plan.Reason = col.vectors.missingVectorsReason()
	switch {
	case plan.Mode != ModeHybrid: // a semantic search has nothing to fall back on
	case plan.Reason != "":
		plan.Mode = ModeKeyword
	case len(col.keywords.terms) == 0:
		plan.Mode = ModeVector
		plan.Reason = ReasonNoWords
	}
}

// referenceTo returns what [Query.Texts] needs to read a chunk.
func (v *View) referenceTo(chunk uint32) Hit {
	c := candidate{chunk: chunk}
	v.locate(&c)
	return Hit{DocumentID: c.doc.id, Version: c.version, Attempt: c.doc.attempt, Ordinal: c.ordinal}
}
