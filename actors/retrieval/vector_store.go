package retrieval

import (
	"cmp"
	"context"
	"errors"

	"granary.dev/granary/actors/internal/storeio"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/fair"
	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/search"
)

// externalVectorSearch returns the function that searches the external vector store, or nil if the vectors
// are in the index.
func (q *Query) externalVectorSearch() search.ExternalVectorSearch {
	if q.source.vectorStore == "" {
		return nil
	}
	model := q.source.model.Name()
	return func(ctx context.Context, ask search.ExternalRequest) (out search.ExternalResponse, err error) {
		defer fair.Pause(ctx).Resume()

		store, err := storeio.RequireVectorStore(q.searcher.Vectors)
		if err != nil {
			return out, err
		}
		n := storeapi.NearestQuery{
			Model:    model,
			Limit:    ask.Limit,
			Attempts: ask.Attempts,
			Points:   pointRefs(ask.Chunks),
			Except:   ask.Except,
			Matches:  ask.Matches,
			Total:    ask.Total,
			Score:    pointRefs(ask.Score),
			Filled:   q.target.Filled.Collections,
		}
		for _, v := range ask.Vectors {
			n.Vectors = append(n.Vectors, storeapi.SpaceVector{Space: uint8(v.Space), Vector: v.Vector})
		}

		near, scored, err := q.nearestPoints(ctx, store, n)
		if err != nil {
			return out, err
		}
		return search.ExternalResponse{Near: nearOf(near), Scored: nearOf(scored)}, nil
	}
}

// nearestPoints fails if the store has lost vectors, instead of finding only the rest.
func (q *Query) nearestPoints(
	ctx context.Context,
	store storeapi.VectorStore,
	n storeapi.NearestQuery,
) (near, scored []storeapi.NearPoint, err error) {
	filled, scope := q.target.Filled, q.target.Scope
	if filled.HasLost() {
		// The store counts the loss for its operator.
		return nil, nil, cmp.Or(store.VerifyCollections(ctx, scope, filled.Collections), storeapi.LostVectorsError())
	}

	near, scored, err = store.NearestPoints(ctx, scope, n)
	if err == nil && len(near) == 0 && len(filled.Unrecorded) > 0 {
		err = filled.Verify(ctx, store, scope)
	}
	return near, scored, err
}

func pointRefs(chunks []search.ChunkRef) []storeapi.PointRef {
	refs := make([]storeapi.PointRef, len(chunks))
	for i, c := range chunks {
		refs[i] = storeapi.PointRef{Document: c.DocumentID, Attempt: c.Attempt, Ordinal: c.Ordinal}
	}
	return refs
}

func nearOf(points []storeapi.NearPoint) []search.ExternalMatch {
	out := make([]search.ExternalMatch, len(points))
	for i, p := range points {
		out[i] = search.ExternalMatch{
			ChunkRef: search.ChunkRef{DocumentID: p.Document, Attempt: p.Attempt, Ordinal: p.Ordinal},
			Space:    pipeline.Space(p.Space),
			Cosine:   p.Cosine,
		}
	}
	return out
}

// searchIndex searches the newest view. If the external vector store fails, it falls back to keyword
// search.
func (q *Query) searchIndex(ctx context.Context, sq *search.Query) (search.Result, error) {
	res, err := q.searchView(ctx, sq)
	storeErr, ok := errors.AsType[*search.ExternalSearchError](err)
	if !ok {
		return res, err
	}
	failed := "the vector store is unavailable"
	if errors.Is(storeErr, storeio.ErrNoVectorStore) {
		failed = "the vector store is not configured on this server"
	} else if storeapi.HasVectorReason(storeErr, storeapi.ReasonVectorsLost) {
		failed = "the vector store has lost this knowledge base's vectors, and needs a repair"
	}
	q.status.fallBackToKeywords(failed)
	q.searcher.Logger.Debug("vector store search failed; falling back to keyword search", "error", storeErr.Err)
	sq.Mode, sq.Vectors, sq.RescoringVector, sq.External, sq.Local = q.mode(), nil, nil, nil, search.LocalModel{}
	return q.searchView(ctx, sq)
}
