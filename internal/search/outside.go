package search

import (
	"cmp"
	"context"
	"slices"

	"granary.dev/granary/internal/pipeline"
)

// Outside finds chunks by vectors that the index does not have itself.
type Outside func(ctx context.Context, ask Ask) (Answer, error)

// Place names a chunk of an attempt.
type Place struct {
	DocumentID string
	Attempt    string
	Ordinal    int
}

// Ask is what a search wants from outside.
type Ask struct {
	Vectors []pipeline.QueryVector
	Limit   int // of the nearest chunks, in each space
	// Attempts are the only ones to look at or, with Except, the only ones not to. None: all.
	Attempts []string
	Except   bool
	Score    []Place // chunks whose cosine is wanted however far they are
}

// Answer is what there is outside. It may know chunks that the index does not have, or not
// any more: they are not found.
type Answer struct {
	Near []Near // the nearest of each space
	More bool   // the limit left some out
	// Scored are the chunks that were to be scored, without those that have no vector.
	Scored []Near
}

// Near is a chunk with the cosine of its best window.
type Near struct {
	Place
	Space  pipeline.Space
	Cosine float32
}

// OutsideError says that [Query.Outside] failed. The same search by words alone may work.
type OutsideError struct{ Err error }

// Error implements error.
func (e *OutsideError) Error() string { return "external vector search: " + e.Err.Error() }

// Unwrap gives the cause.
func (e *OutsideError) Unwrap() error { return e.Err }

const (
	// namedAtMost is how many attempts an [Ask] names. A filter that lets more through, and
	// leaves more out, is applied to what comes back.
	namedAtMost = 5000
	// askAgain is how many times as many chunks are asked for when too few of those that
	// came may be shown.
	askAgain = 4
)

// outside asks for the chunks that are nearest and allowed, and for the cosines of words.
func (r *run) outside(ctx context.Context, allowed []bitmap, words []scored, narrowed bool) ([]nearest, error) {
	ask := Ask{Vectors: r.query.Vectors, Limit: r.query.Candidates}
	if narrowed {
		var some bool
		if ask.Attempts, ask.Except, some = r.view.attempts(allowed); !some {
			ask.Limit = 0
		}
	}
	for _, w := range words {
		if _, known := r.known[w.chunk]; !known {
			ask.Score = append(ask.Score, r.place(w.chunk))
		}
	}
	if ask.Limit == 0 && len(ask.Score) == 0 {
		return nil, nil
	}
	plan := &r.result.Plan
	for {
		answer, err := r.query.Outside(ctx, ask)
		if err != nil {
			if ctx.Err() != nil {
				return nil, ctx.Err()
			}
			return nil, &OutsideError{err}
		}
		plan.Asked++
		plan.Vectors += len(answer.Near) + len(answer.Scored)
		r.take(answer.Scored, nil)
		near := r.take(answer.Near, allowed)
		if len(near) >= r.query.Candidates || !answer.More || ask.Limit >= MaxCandidates {
			return near[:min(len(near), r.query.Candidates)], nil
		}
		ask.Limit, ask.Score = min(ask.Limit*askAgain, MaxCandidates), nil
	}
}

// take notes the cosines of chunks that are in the index, and returns those that are allowed,
// the nearest first. What an attempt has that is not the committed one stays out (INV8).
func (r *run) take(list []Near, allowed []bitmap) []nearest {
	out := make([]nearest, 0, len(list))
	for _, n := range list {
		at, chunk, ok := r.view.find(n.Place)
		if !ok {
			continue
		}
		near := nearest{chunk: chunk, cosine: n.Cosine, space: n.Space}
		r.known[chunk] = near
		if allowed != nil && (allowed[at] == nil || allowed[at].has(chunk-r.view.segs[at].base)) {
			out = append(out, near)
		}
	}
	slices.SortFunc(out, func(a, b nearest) int {
		return cmp.Or(cmp.Compare(b.cosine, a.cosine), r.view.order(a.chunk, b.chunk))
	})
	return out
}

// find gives the live chunk of a place, and its segment.
func (v *View) find(p Place) (at int, chunk uint32, ok bool) {
	at, doc, ok := v.live(p.DocumentID)
	if !ok {
		return 0, 0, false
	}
	s := &v.segs[at]
	from, to := s.seg.docStart[doc], s.seg.docStart[doc+1]
	if s.seg.docs[doc].attempt != p.Attempt || p.Ordinal < 0 || p.Ordinal >= int(to-from) {
		return 0, 0, false
	}
	return at, s.base + from + uint32(p.Ordinal), true
}

// place names a chunk of the view.
func (r *run) place(chunk uint32) Place {
	c := candidate{chunk: chunk}
	r.locate(&c)
	return Place{DocumentID: c.doc.id, Attempt: c.doc.attempt, Ordinal: c.ordinal}
}

// attempts names those of the documents that have an allowed chunk or, if these are too many,
// of the live ones that have none; nothing when both are too many. some is false when no
// chunk is allowed.
func (v *View) attempts(allowed []bitmap) (names []string, except, some bool) {
	var with, without []string
	for i := range v.segs {
		s := &v.segs[i]
		for d := range s.seg.docs {
			from, to := s.seg.docStart[d], s.seg.docStart[d+1]
			if from == to || s.deadDocs.has(uint32(d)) {
				continue
			}
			next, ok := from, true
			if allowed[i] != nil {
				next, ok = allowed[i].next(from)
			}
			list := &without
			if ok && next < to {
				list, some = &with, true
			}
			if len(*list) <= namedAtMost {
				*list = append(*list, s.seg.docs[d].attempt)
			}
		}
	}
	switch {
	case len(with) <= namedAtMost && len(without) > 0:
		return with, false, some
	case len(without) <= namedAtMost:
		return without, true, some
	}
	return nil, false, some
}
