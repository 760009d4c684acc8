package retrieval

import (
	"context"
	"fmt"
	"slices"
	"time"

	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/search"
)

// onSide is [query.on] for a side view.
func (q *Query) onSide(v *Overlay) {
	ix, overtaken := v.Index, false
	v.Searches.Add(1)
	q.side, q.index, q.vectors, q.model, q.eff.Model = v, ix, ix.Vectors, q.searcher.Models.Named(ix.Model), ix.Model
	q.view = func() *search.View { return v.Merged }
	q.gone = func() bool { return overtaken || ix.Dropped.Load() }
	q.docs = func(id any) (any, bool) {
		if was := v.Docs[id.(string)]; was != nil {
			return was, true
		}
		// The view shares this one with the present, where it may have changed by now.
		now, there := v.Present.Docs.Load(id)
		if !there {
			return nil, false
		}
		was := now.(*kb.Document).AsOf(v.Revision)
		overtaken = overtaken || was == nil // it was replaced, and is not kept
		return was, was != nil
	}
	if v.Revision != 0 {
		q.onTheWay = nil
	}
	if v.KeywordOnly > 0 && q.eff.Mode != kb.ModeKeyword {
		q.message = fmt.Sprintf("%d documents were embedded by another model; they are found by their words only", v.KeywordOnly)
	}
}

// awaitSide waits until the side view can be searched.
func (q *Query) awaitSide(ctx context.Context) error {
	start := time.Now()
	select {
	case <-q.side.Done:
		q.step("history", time.Since(start), fmt.Sprintf("%d documents of the present left out, %d read beside it", len(q.side.Hidden), len(q.side.Docs)))
		if q.side.Err == nil && q.side.Own.Err() != nil {
			q.index.Dropped.Store(true) // its vectors cannot be read from disk: the next try loads them again
		}
		return q.side.Err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// withFormer adds former versions to what a store of vectors finds. That store does not keep
// them, since they would crowd out the present in every search.
func (q *Query) withFormer(outside search.Outside) search.Outside {
	v := q.side
	if outside == nil || v == nil || v.Revision == 0 || len(v.Docs) == 0 {
		return outside
	}
	return func(ctx context.Context, ask search.Ask) (search.Answer, error) {
		out, err := outside(ctx, ask)
		if err != nil {
			return out, err
		}
		// As many as can be had, so that those found by words have their cosine, too.
		own, err := v.Own.Search(ctx, search.Query{Mode: search.ModeVector, Vectors: ask.Vectors, Filter: q.filter, TopN: search.MaxTopN})
		out.Near = slices.DeleteFunc(out.Near, func(n search.Near) bool { return v.Docs[n.DocumentID] != nil })
		for _, h := range own.Hits {
			out.Near = append(out.Near, search.Near{Place: search.Place{DocumentID: h.DocumentID, Attempt: h.Attempt, Ordinal: h.Ordinal},
				Space: h.Parts.Space, Cosine: float32(h.Parts.Cosine)})
		}
		return out, err
	}
}
