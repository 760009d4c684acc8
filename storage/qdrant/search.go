package qdrant

import (
	"context"
	"sync"

	qd "github.com/qdrant/go-client/qdrant"

	"granary.dev/granary/internal/domain/storeapi"
)

// oversampling is the number of candidates per requested point that Qdrant selects by their quantized vectors,
// and then rescores with the original vectors.
const oversampling = 2

// NearestPoints implements [storeapi.VectorStore]. It queries the embedding spaces concurrently.
func (s *Store) NearestPoints(
	ctx context.Context,
	sc storeapi.Scope,
	q storeapi.NearestQuery,
) (near, scored []storeapi.NearPoint, err error) {
	byName := make(map[string]storeapi.SpaceVector, len(q.Vectors))
	names := make([]string, 0, len(q.Vectors))
	for _, v := range q.Vectors {
		name := s.collectionName(q.Model, v.Space, len(v.Vector))
		byName[name] = v
		names = append(names, name)
	}
	if len(names) == 0 {
		return nil, nil, nil
	}
	callCtx, cancel := s.withReadTimeout(ctx)
	defer cancel()
	ids, wanted := pointIDs(sc, q.Score)
	var mu sync.Mutex
	err = forEachConcurrently(names, func(name string) error {
		r, err := s.points.QueryBatch(callCtx, &qd.QueryBatchPoints{
			CollectionName: name,
			QueryPoints:    buildQueries(name, sc, byName[name].Vector, q, ids),
		})
		if isNotFound(err) {
			return nil // the collection is created by the first write
		}
		if err != nil {
			return storeError(ctx, err)
		}
		mu.Lock()
		defer mu.Unlock()
		space := byName[name].Space
		for i, part := range r.GetResult() {
			for _, p := range part.GetResult() {
				if i == 0 && q.Limit > 0 {
					near = append(near, storeapi.NearPoint{
						PointRef: pointRef(p.GetPayload()),
						Space:    space,
						Cosine:   p.GetScore(),
					})
				} else {
					scored = append(scored, storeapi.NearPoint{
						PointRef: wanted[p.GetId().GetUuid()],
						Space:    space,
						Cosine:   p.GetScore(),
					})
				}
			}
		}
		return nil
	})
	return near, scored, err
}

// pointIDs returns the point ids of refs, and a map from each id back to its reference.
func pointIDs(sc storeapi.Scope, refs []storeapi.PointRef) (ids []*qd.PointId, names map[string]storeapi.PointRef) {
	ids, names = make([]*qd.PointId, len(refs)), make(map[string]storeapi.PointRef, len(refs))
	for i, ref := range refs {
		ids[i] = pointID(sc, ref.Attempt, ref.Ordinal)
		names[ids[i].GetUuid()] = ref
	}
	return ids, names
}

func pointRef(payload map[string]*qd.Value) storeapi.PointRef {
	return storeapi.PointRef{
		Document: payload[fieldDocument].GetStringValue(),
		Attempt:  decodeAttempt(payload[fieldAttempt].GetStringValue()),
		Ordinal:  int(payload[fieldChunk].GetIntegerValue()),
	}
}

// buildQueries builds up to two queries: one for the nearest points, and one for the scores of the given points.
func buildQueries(
	name string,
	sc storeapi.Scope,
	vector []float32,
	q storeapi.NearestQuery,
	scored []*qd.PointId,
) []*qd.QueryPoints {
	var out []*qd.QueryPoints
	nearest := qd.NewQueryMulti([][]float32{vector})
	if q.Limit > 0 {
		filter := scopeFilter(sc)
		switch {
		case len(q.Attempts) == 0:
		case q.Except:
			filter.MustNot = []*qd.Condition{qd.NewMatchKeywords(fieldAttempt, encodeAttempts(q.Attempts)...)}
		default:
			filter.Must = append(filter.Must, qd.NewMatchKeywords(fieldAttempt, encodeAttempts(q.Attempts)...))
		}
		out = append(out, &qd.QueryPoints{
			CollectionName: name,
			Query:          nearest,
			Filter:         filter,
			Limit:          qd.PtrOf(uint64(q.Limit)),
			WithPayload:    qd.NewWithPayloadInclude(fieldDocument, fieldAttempt, fieldChunk),
			Params: &qd.SearchParams{Quantization: &qd.QuantizationSearchParams{
				Rescore:      qd.PtrOf(true),
				Oversampling: qd.PtrOf(float64(oversampling)),
			}},
		})
	}
	if len(scored) > 0 {
		out = append(out, &qd.QueryPoints{
			CollectionName: name,
			Query:          nearest,
			Filter:         scopeFilter(sc, qd.NewHasID(scored...)),
			Limit:          qd.PtrOf(uint64(len(scored))),
			Params: &qd.SearchParams{
				Exact:        qd.PtrOf(true),
				Quantization: &qd.QuantizationSearchParams{Ignore: qd.PtrOf(true)},
			},
		})
	}
	return out
}
