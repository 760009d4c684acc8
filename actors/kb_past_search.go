package actors

import (
	"context"
	"fmt"
	"slices"
	"time"

	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/search"
)

// turnAside has a query ask the revision or generation that its request names, if any. It
// answers the call and reports false when that cannot be searched.
func (g *kbGrain) turnAside(c call, q *query) bool {
	if q.request.GetAsOfRevision() == 0 && q.request.GetGeneration() == 0 {
		return true
	}
	v, err := g.sideViewFor(q.request)
	switch {
	case isUnapplied(err):
		c.Reply(nil, err)
		return false
	case err != nil:
		g.answer(c, errorReply(err))
		return false
	}
	q.current, q.answers = g.committed, nil
	if v != nil {
		q.onSide(g.deps, v)
	}
	return true
}

// onSide is [query.on] for a side view.
func (q *query) onSide(d *Deps, v *sideView) {
	ix, overtaken := v.of.ix, false
	v.of.searches.Add(1)
	q.side, q.index, q.vectors, q.deps, q.eff.Model = v, ix, ix.vectors, d.with(ix.model), ix.model
	q.view = func() *search.View { return v.whole }
	q.gone = func() bool { return overtaken || ix.gone.Load() }
	q.docs = func(id any) (any, bool) {
		if was := v.docs[id.(string)]; was != nil {
			return was, true
		}
		// The view shares this one with the present, where it may have changed by now.
		now, there := v.present.docs.Load(id)
		if !there {
			return nil, false
		}
		was := now.(*kb.Document).AsOf(v.of.key.revision)
		overtaken = overtaken || was == nil // it was replaced, and is not kept
		return was, was != nil
	}
	if v.of.key.revision != 0 {
		q.onTheWay = nil
	}
	if v.byWords > 0 && q.eff.Mode != kb.ModeKeyword {
		q.message = fmt.Sprintf("%d documents were embedded by another model; they are found by their words only", v.byWords)
	}
}

// awaitSide waits until the side view can be searched.
func (q *query) awaitSide(ctx context.Context) error {
	start := time.Now()
	select {
	case <-q.side.done:
		q.step("history", time.Since(start), fmt.Sprintf("%d documents of the present left out, %d read beside it", len(q.side.hidden), len(q.side.docs)))
		if q.side.err == nil && q.side.own.Err() != nil {
			q.index.gone.Store(true) // its vectors cannot be read from disk: the next try loads them again
		}
		return q.side.err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// withFormer adds former versions to what a store of vectors finds. That store does not keep
// them, since they would crowd out the present in every search.
func (q *query) withFormer(outside search.Outside) search.Outside {
	v := q.side
	if outside == nil || v == nil || v.of.key.revision == 0 || len(v.docs) == 0 {
		return outside
	}
	return func(ctx context.Context, ask search.Ask) (search.Answer, error) {
		out, err := outside(ctx, ask)
		if err != nil {
			return out, err
		}
		// As many as can be had, so that those found by words have their cosine, too.
		own, err := v.own.Search(ctx, search.Query{Mode: search.ModeVector, Vectors: ask.Vectors, Filter: q.filter, TopN: search.MaxTopN})
		out.Near = slices.DeleteFunc(out.Near, func(n search.Near) bool { return v.docs[n.DocumentID] != nil })
		for _, h := range own.Hits {
			out.Near = append(out.Near, search.Near{Place: search.Place{DocumentID: h.DocumentID, Attempt: h.Attempt, Ordinal: h.Ordinal},
				Space: h.Parts.Space, Cosine: float32(h.Parts.Cosine)})
		}
		return out, err
	}
}

// neededPoints gives the attempts that the store of vectors has to keep.
func (g *kbGrain) neededPoints() map[string]bool {
	needed, _ := g.needed()
	for d := range g.kb.All {
		for _, former := range kb.GarbageBetween(d, d.Present()).Attempts {
			delete(needed, former)
		}
	}
	return needed
}
