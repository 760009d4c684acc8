package search

import (
	"context"
	"fmt"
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
	bound    float64    // the BM25 score that counts as a keyword score of 1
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
	foundID        bool     // titled are records, and the query is their id
	phrased        []uint32 // the chunks with the phrase of a short question

	probing bool      // see [View.BestScores]
	best    []float64 // the result of probing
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

// runSteps selects the allowed chunks, finds candidates by keywords and by vectors, and ranks them.
func (r *searchRun) runSteps(ctx context.Context, sums *accumulator) error {
	r.result.Revision = r.view.revision
	r.result.view = r.view
	r.result.scale = r.query.Local.Scale

	plan := &r.result.Plan
	plan.Kernel = simd.Name()
	plan.Segments = len(r.view.segs)
	clock := stopwatch{last: time.Now()}

	if err := r.selectChunks(ctx); err != nil {
		return err
	}
	plan.FilterTime = clock.lap()

	if err := r.prepareTerms(ctx); err != nil {
		return err
	}
	plan.AnalyzeTime = clock.lap()

	// Keywords come first, because a quoted phrase may narrow the chunks that the vector search reads.
	r.prepareWordScores(sums)
	words, err := r.searchKeywords(ctx)
	if err != nil {
		return err
	}
	plan.KeywordTime = clock.lap()

	near, err := r.searchVectors(ctx, words)
	if err != nil {
		return err
	}
	plan.VectorTime = clock.lap()

	words, near, err = r.widenCandidates(ctx, words, near)
	if err != nil {
		return err
	}
	r.resolveMode()
	r.mergeCandidates(words, near)
	r.rank()
	plan.FuseTime = clock.lap()

	r.explain()
	return nil
}

// stopwatch times consecutive steps.
type stopwatch struct{ last time.Time }

// lap returns the time since the previous lap.
func (s *stopwatch) lap() time.Duration {
	start := s.last
	s.last = time.Now()
	return s.last.Sub(start)
}

// rank scores the candidates and picks the hits.
func (r *searchRun) rank() {
	if r.probing {
		best := r.bestDocuments()
		r.best = best[:]
		return
	}

	// These steps adjust the keyword scores and the cosines, so they precede fusion.
	r.markMatchedDocuments()
	r.applyRescoringModel()
	r.fuse()

	// An exact match overrides the document boost, and the caller's boost applies on top of both.
	r.liftMatchedDocuments()
	r.promoteExactMatches()
	r.boost()
	r.decay()

	order := r.topCandidates()
	r.result.LowConfidence = r.isLowConfidence(order)
	r.buildHits(order)
}

// resolveMode determines the mode that can actually be used.
func (r *searchRun) resolveMode() {
	plan := &r.result.Plan
	plan.Mode = r.query.Mode
	if plan.Mode == ModeKeyword {
		return
	}

	plan.Reason = r.missingVectorsReason()
	switch {
	case plan.Mode != ModeHybrid: // a semantic search has nothing to fall back on
	case plan.Reason != "":
		plan.Mode = ModeKeyword
	case len(r.terms) == 0:
		plan.Mode = ModeVector
		plan.Reason = ReasonNoWords
	}
}

// missingVectorsReason returns why there were no vectors to compare, or "".
func (r *searchRun) missingVectorsReason() string {
	if len(r.query.Vectors) == 0 {
		return ReasonNoQueryVectors
	}

	noneInIndex := r.scan != nil && len(r.scan.sources) == 0
	noneInStore := r.external != nil && len(r.external) == 0 && r.result.Plan.Allowed > 0
	if r.interim == nil && (noneInIndex || noneInStore) {
		return ReasonNoVectors
	}
	return ""
}

// explain lists the query words and the identifiers among them in the plan, if the query asks for that.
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
