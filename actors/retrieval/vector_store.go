package retrieval

import (
	"context"
	"errors"
	"slices"

	"granary.dev/granary/actors/internal/storeio"
	"granary.dev/granary/internal/domain/journal"
	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/search"
)

// outside searches the vectors that are not in the index; nil when they are.
func (q *Query) outside() search.Outside {
	if q.vectors == "" {
		return nil
	}
	model := q.model.Name()
	return func(ctx context.Context, ask search.Ask) (out search.Answer, err error) {
		store, err := storeio.RequireVectorStore(q.searcher.Vectors)
		if err != nil {
			return out, err
		}
		n := journal.NearestQuery{Model: model, Limit: ask.Limit, Attempts: ask.Attempts, Except: ask.Except}
		for _, v := range ask.Vectors {
			n.Vectors = append(n.Vectors, journal.SpaceVector{Space: uint8(v.Space), Vector: v.Vector})
		}
		for _, p := range ask.Score {
			n.Score = append(n.Score, journal.PointRef{Document: p.DocumentID, Attempt: p.Attempt, Ordinal: p.Ordinal})
		}
		near, scored, err := store.NearestPoints(ctx, q.scope, n)
		if err != nil {
			return out, err
		}
		out.Near, out.Scored = nearOf(near), nearOf(scored)
		var bySpace [1 << 8]int
		for _, p := range near {
			bySpace[p.Space]++
		}
		out.More = ask.Limit > 0 && slices.Max(bySpace[:]) >= ask.Limit
		return out, nil
	}
}

func nearOf(points []journal.NearPoint) []search.Near {
	out := make([]search.Near, len(points))
	for i, p := range points {
		out[i] = search.Near{Place: search.Place{DocumentID: p.Document, Attempt: p.Attempt, Ordinal: p.Ordinal},
			Space: pipeline.Space(p.Space), Cosine: p.Cosine}
	}
	return out
}

// find searches the newest view. Without the store of vectors it does so by words, and the
// answer says that.
func (q *Query) find(ctx context.Context, sq *search.Query) (search.Result, error) {
	res, err := q.view().Search(ctx, *sq)
	away, ok := errors.AsType[*search.OutsideError](err)
	if !ok {
		return res, err
	}
	failed := "the vector store did not answer"
	if errors.Is(away, storeio.ErrNoVectorStore) {
		failed = "the vectors are in a store that this server has no settings for"
	}
	q.fallBack(failed)
	q.searcher.Logger.Debug("vector store not searched", "error", away.Err)
	sq.Mode, sq.Vectors, sq.Second, sq.Outside = q.mode(), nil, nil, nil
	return q.view().Search(ctx, *sq)
}
