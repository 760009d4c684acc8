package search

import (
	"context"
	"fmt"
	"time"

	"granary.dev/granary/internal/search/simd"
)

// Search executes q on this view. It returns only these errors: ctx's error, errors that wrap
// [ErrInvalidQuery], [ErrUnreadable] or [ErrBlockRead], those of [Query.Texts], and [*ExternalSearchError].
func (v *View) Search(ctx context.Context, q Query) (Result, error) {
	q, err := q.complete()
	if err != nil {
		return Result{}, err
	}

	result, err := v.runStages(ctx, &q, (*ranker).rank)
	if err != nil {
		return Result{}, fmt.Errorf("search: %w", err)
	}

	result.addCompoundsOfHits()
	if err := v.Err(); err != nil {
		return Result{}, err
	}
	return *result, nil
}

// runStages runs the stages of a search, and leaves the last one to rank.
func (v *View) runStages(ctx context.Context, q *Query, rank func(*ranker)) (*Result, error) {
	result := v.newResult(q)
	plan, clock := &result.Plan, stopwatch{last: time.Now()}

	sc, err := v.newScope(ctx, q)
	if err != nil {
		return nil, err
	}
	sc.loadRankingFields()
	plan.FilterTime = clock.lap()

	expanded, err := newExpander(sc).expandQuery(ctx)
	if err != nil {
		return nil, err
	}
	keywords := newKeywordSearch(sc, expanded, plan)
	plan.AnalyzeTime = clock.lap()

	// Keywords come first, because a quoted phrase may narrow the scope of all later stages.
	if err := keywords.applyPhrases(ctx); err != nil {
		return nil, err
	}
	col := newCollector(keywords, plan)
	if err := col.addKeywordMatches(ctx); err != nil {
		return nil, err
	}
	plan.KeywordTime = clock.lap()

	if err := col.addNeighbors(ctx); err != nil {
		return nil, err
	}
	plan.VectorTime = clock.lap()

	if err := col.widen(ctx); err != nil {
		return nil, err
	}
	keywords.describe(result)
	rank(newRanker(keywords, col.exact, col.merge(), result))
	plan.FuseTime = clock.lap()

	keywords.release()
	return result, nil
}

func (v *View) newResult(q *Query) *Result {
	return &Result{
		Revision: v.revision,
		Plan:     Plan{Kernel: simd.Name(), Segments: len(v.segs)},
		view:     v,
		scale:    q.Local.Scale,
	}
}

// stopwatch times consecutive steps.
type stopwatch struct{ last time.Time }

// lap returns the time since the previous lap.
func (s *stopwatch) lap() time.Duration {
	start := s.last
	s.last = time.Now()
	return s.last.Sub(start)
}
