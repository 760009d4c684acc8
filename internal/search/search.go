package search

import (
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
