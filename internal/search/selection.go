package search

import (
	"context"
	"slices"
)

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
