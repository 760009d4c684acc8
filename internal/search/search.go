package search

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"granary.dev/granary/internal/search/analysis"
	"granary.dev/granary/internal/search/simd"
)

// Search executes q on this view. It returns only these errors: ctx's error, errors that wrap
// [ErrInvalidQuery] or [ErrUnreadable], those of [Query.Texts], and [*ExternalSearchError].
func (v *View) Search(ctx context.Context, q Query) (Result, error) {
	q, err := q.complete()
	if err != nil {
		return Result{}, err
	}
	r := searchRun{view: v, query: q}
	if err := r.execute(ctx); err != nil {
		return Result{}, fmt.Errorf("search: %w", err)
	}
	if err := v.Err(); err != nil {
		return Result{}, err
	}
	return r.result, nil
}

// searchRun is the state of one search.
type searchRun struct {
	view   *View
	query  Query
	result Result

	allowed  []bitmap // per segment; nil: all chunks
	terms    []wordTerm
	typed    []wordTerm // see [typedWords]
	bound    float64
	words    *wordScores
	scan     *scan               // nil: no vector search, or an external one
	interim  *scan               // of the interim vectors; nil: there are none
	external map[uint32]neighbor // cosines from the external vector store; nil: it was not queried
	found    []candidate

	verified       map[string]verifiedPhrase // by the phrase of an alternative
	cachedStemmers []analysis.Stemmer
	casings        map[string]analysis.Casing // of the query words; nil until needed
	rows           rowMatcher
	sole           soleMatch
	titled         []uint32 // the chunks that the whole query is the title of

	boosts  map[string]float64 // from [Query.Boost]
	probing bool               // see [View.BestScores]
	best    []float64          // the result of probing
}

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

// execute runs the search with a pooled accumulator. After a panic that may hold stray scores, and is not reused.
func (r *searchRun) execute(ctx context.Context) error {
	sums := r.view.acquireAccumulator()
	r.found = sums.found
	err := r.runSteps(ctx, sums)
	clear(r.found) // they point into segments
	sums.found = r.found[:0]
	sums.release()
	return err
}

func (r *searchRun) runSteps(ctx context.Context, sums *accumulator) error {
	v, plan := r.view, &r.result.Plan
	r.result.Revision, r.result.view, r.result.scale = v.revision, v, r.query.Local.Scale
	plan.Kernel = simd.Name()
	plan.Segments = len(v.segs)
	clock := time.Now()
	step := func(d *time.Duration) {
		now := time.Now()
		*d, clock = now.Sub(clock), now
	}
	if err := r.selectChunks(ctx); err != nil {
		return err
	}
	step(&plan.FilterTime)
	if err := r.prepareTerms(ctx); err != nil {
		return err
	}
	step(&plan.AnalyzeTime)
	r.words = v.scoreWords(r.terms, sums, r.averageLength(), r.lengthNormalization())
	if plan.Allowed < plan.Chunks/8 { // with more, the test costs more than the scores that it saves
		r.words.only = slices.Clone(r.allowed)
	}
	words, err := r.searchKeywords(ctx)
	if err != nil {
		return err
	}
	step(&plan.KeywordTime)
	near, err := r.searchVectors(ctx, words)
	if err != nil {
		return err
	}
	step(&plan.VectorTime)
	found, near, err := r.addOtherDocuments(ctx, words, near)
	if err == nil {
		found, near, err = r.addMatchedDocuments(ctx, found, near)
	}
	if err == nil {
		found, near, err = r.refillCandidates(ctx, found, near)
	}
	if err == nil {
		near, err = r.addInterimNeighbors(ctx, near)
	}
	if err != nil {
		return err
	}
	r.resolveMode()
	r.mergeCandidates(found, near)
	r.rank()
	step(&plan.FuseTime)
	r.explain()
	return nil
}

// rank scores the candidates and picks the hits.
func (r *searchRun) rank() {
	if r.probing {
		best := r.bestDocuments()
		r.best = best[:]
		return
	}
	r.markMatchedDocuments()
	r.applyRescoringModel()
	r.fuse()
	r.liftMatchedDocuments()
	r.promoteExactMatches()
	r.boost()
	order := r.topCandidates()
	r.result.LowConfidence = r.isLowConfidence(order)
	r.buildHits(order)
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

// analyze returns the query words, and saves them for the highlighter if it can reuse them.
func (r *searchRun) analyze() []analysis.QueryTerm {
	languages := r.view.languagesFor(r.query.Language)
	words := r.addCorrections(analysis.AnalyzeQuery(r.query.Text, languages))
	if len(languages) <= analysis.MaxTrackedLanguages {
		r.result.words, r.result.languages = words, languages
	}
	return words
}

// languagesFor returns the languages in which a query is analysed.
func (v *View) languagesFor(language string) []string {
	if language == "" || slices.Contains(v.languages, language) {
		return v.languages
	}
	return append(slices.Clone(v.languages), language)
}

// applyFilter computes the allowed chunks: those that are live and match the filter.
func (r *searchRun) applyFilter(ctx context.Context) error {
	r.allowed = make([]bitmap, len(r.view.segs))
	plan := &r.result.Plan
	for i := range r.view.segs {
		if err := ctx.Err(); err != nil {
			return err
		}
		s := &r.view.segs[i]
		n := s.seg.Chunks()
		plan.Chunks += n - s.dead
		switch {
		case r.query.Filter != nil:
			r.allowed[i] = s.matchingChunks(r.query.Filter)
			plan.Allowed += r.allowed[i].count()
		case s.dead > 0:
			r.allowed[i] = s.deadChunks.without(n)
			plan.Allowed += n - s.dead
		default:
			plan.Allowed += n
		}
	}
	r.excludeDocuments()
	return nil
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

// resolveMode determines the mode that can actually be used.
func (r *searchRun) resolveMode() {
	plan := &r.result.Plan
	plan.Mode = r.query.Mode
	noVectors := ""
	switch {
	case len(r.query.Vectors) == 0:
		noVectors = ReasonNoQueryVectors
	case r.interim != nil:
	case r.scan != nil && len(r.scan.sources) == 0, r.external != nil && len(r.external) == 0 && plan.Allowed > 0:
		noVectors = ReasonNoVectors
	}
	switch {
	case r.query.Mode == ModeKeyword:
	case noVectors != "":
		plan.Reason = noVectors
		if r.query.Mode == ModeHybrid {
			plan.Mode = ModeKeyword
		}
	case r.query.Mode == ModeHybrid && len(r.terms) == 0:
		plan.Mode, plan.Reason = ModeVector, ReasonNoWords
	}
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

// compare orders candidates by score, and breaks ties by position.
func (r *searchRun) compare(a, b *candidate) int {
	if a.score != b.score {
		return cmp.Compare(b.score, a.score)
	}
	if a.promoted != b.promoted { // keyword scores are capped at 1
		return int(flagIf(b.promoted, 1)) - int(flagIf(a.promoted, 1))
	}
	if a.bm25 != b.bm25 {
		return cmp.Compare(b.bm25, a.bm25)
	}
	r.locate(a)
	r.locate(b)
	return chunkPosition{a.doc.id, a.chunk}.compare(chunkPosition{b.doc.id, b.chunk})
}

// sortCandidates returns all candidates, best first.
func (r *searchRun) sortCandidates() []*candidate {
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
func (r *searchRun) topCandidates() []*candidate {
	for n := max(2*r.query.TopN, coveringHits); n < len(r.found); n *= 2 {
		top := newScoreHeap(n, 0)
		for i := range r.found {
			top.offer(float32(r.found[i].score))
		}
		front, seen, documents := make([]*candidate, 0, n+n/2), newChunkSet(r.query.TopN), 0
		for i := range r.found {
			if c := &r.found[i]; float32(c.score) >= top.floor() {
				r.locate(c)
				front = append(front, c)
				if documents < r.query.TopN && seen.add(c.chunk-uint32(c.ordinal)) {
					documents++
				}
			}
		}
		if documents == r.query.TopN {
			slices.SortFunc(front, r.compare)
			return front
		}
	}
	return r.sortCandidates()
}

// buildHits turns the best of the sorted candidates into hits.
func (r *searchRun) buildHits(order []*candidate) {
	order = r.limitPerDocument(order)
	if low := slices.IndexFunc(order, func(c *candidate) bool { return c.score < r.query.MinScore }); low >= 0 {
		order = order[:low]
	}
	diversify(&r.result, r.query.Diversity, r.query.TopN, order, func(c *candidate) (string, uint32, float64) {
		r.locate(c)
		return c.doc.id, c.chunk, c.score
	})
	order = r.keepPlaces(order)
	r.result.Hits = make([]Hit, 0, len(order))
	for _, c := range order {
		r.locate(c)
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
				BM25:      c.bm25,
				Keyword:   r.keywordScore(c),
				Cosine:    float64(c.near.cosine),
				HasVector: c.embedded,
				Space:     c.near.space,
				Window:    c.near.window,
				Boost:     r.boosts[c.doc.id],
				Document:  c.lift,
			},
		})
	}
}

func (r *searchRun) explain() {
	if !r.query.Explain {
		return
	}
	for i := range r.terms {
		t := &r.terms[i]
		plan := TermPlan{Word: t.Word, Chunks: t.df, IDF: t.idf}
		for _, f := range t.Forms {
			plan.Forms = append(plan.Forms, f.Term)
		}
		r.result.Plan.Terms = append(r.result.Plan.Terms, plan)
	}
	for _, id := range r.result.matches.identifiers {
		r.result.Plan.Identifiers = append(r.result.Plan.Identifiers, id.word)
	}
}

// Selection is the evaluated filter of a query in one view.
type Selection struct {
	view          *View
	allowed       []bitmap
	chunks, count int // live, and allowed
}

// selectChunks computes the allowed chunks, unless [View.CheckSpelling] has done so.
func (r *searchRun) selectChunks(ctx context.Context) error {
	s := r.query.Selection
	if s == nil || s.view != r.view {
		return r.applyFilter(ctx)
	}
	r.allowed, r.result.Plan.Chunks, r.result.Plan.Allowed = slices.Clone(s.allowed), s.chunks, s.count
	return nil
}
