package qdrant

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	qd "github.com/qdrant/go-client/qdrant"
	"google.golang.org/protobuf/proto"

	"granary.dev/granary/internal/domain/storeapi"
)

// oversampling is the number of candidates per requested point that Qdrant selects by their quantized vectors,
// and then rescores with the original vectors.
const oversampling = 2

const bytesPerDimension = 4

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

	var mu sync.Mutex
	err = forEachConcurrently(names, func(name string) error {
		search := spaceSearch{
			points:     s.points,
			timeout:    s.cfg.Timeout,
			collection: name,
			scope:      sc,
			query:      q,
			vector:     byName[name],
		}
		err := s.withSettings(ctx, name, func(current settings) error {
			search.settings = current
			return search.run(ctx)
		})

		at := slices.IndexFunc(q.Filled, func(c storeapi.VectorCollection) bool { return s.nameOf(c) == name })
		switch {
		case at >= 0:
			err = s.verifySearched(ctx, &search, q.Filled[at].ID, err)
		case isNotFound(err):
			return nil // the collection is created by the first write
		default:
			err = storeError(ctx, err)
		}
		if err != nil {
			return err
		}

		mu.Lock()
		defer mu.Unlock()
		near = append(near, search.near...)
		scored = append(scored, search.scored...)
		return nil
	})

	if err == nil && len(q.Filled) > 0 {
		s.losses.forget(sc)
	}
	return near, scored, err
}

// spaceSearch is the part of a search that goes to one collection.
type spaceSearch struct {
	points     qd.PointsClient
	timeout    time.Duration // of one request
	collection string
	settings   settings
	scope      storeapi.Scope
	query      storeapi.NearestQuery
	vector     storeapi.SpaceVector

	near, scored []storeapi.NearPoint
}

// run sets near and scored. It searches one subset at a time, so that a long list cannot occupy the server.
func (s *spaceSearch) run(ctx context.Context) error {
	s.near, s.scored = nil, nil
	unscored := s.query.Score
	for _, part := range s.subsets() {
		if err := s.searchSubset(ctx, part, unscored); err != nil {
			return err
		}
		unscored = nil
	}
	return nil
}

// searchSubset merges the nearest points of a subset into near, and adds the cosines of some points to scored.
func (s *spaceSearch) searchSubset(ctx context.Context, part subset, score []storeapi.PointRef) error {
	exact := s.settings.allowExact && (!s.settings.graphComplete || part.exact)
	nearestQueries := s.nearestQueries(part.filter, exact)
	ids, refs := pointIDs(s.scope, score)

	results, err := s.send(ctx, slices.Concat(nearestQueries, s.scoreQueries(ids)))
	if err != nil {
		return err
	}
	split := min(len(nearestQueries), len(results))
	near := s.readNearest(results[:split])
	s.scored = append(s.scored, s.readScores(results[split:], refs)...)

	// A short result has two possible causes. Either few points match, and then an exact search is cheap. Or
	// the filter has made the graph unreachable, and then only an exact search finds the rest.
	isShort := len(near) < s.query.Limit
	if isShort && !exact && s.settings.allowExact {
		if results, err = s.send(ctx, s.nearestQueries(part.filter, true)); err != nil {
			return err
		}
		near = s.readNearest(results)
	}

	s.near = append(s.near, near...)
	slices.SortStableFunc(s.near, func(a, b storeapi.NearPoint) int { return cmp.Compare(b.Cosine, a.Cosine) })
	s.near = s.near[:min(len(s.near), s.query.Limit)]
	return nil
}

// send runs queries in as few requests as [maxRequestBytes] and strict mode allow.
func (s *spaceSearch) send(ctx context.Context, queries []*qd.QueryPoints) (results []*qd.BatchResult, err error) {
	for len(queries) > 0 {
		n := queriesInRequest(queries[:min(len(queries), s.settings.maxBatchQueries)])
		request := &qd.QueryBatchPoints{CollectionName: s.collection, QueryPoints: queries[:n]}
		queries = queries[n:]

		callCtx, cancel := context.WithTimeout(ctx, s.timeout)
		response, err := s.points.QueryBatch(callCtx, request)
		cancel()
		if err != nil {
			return nil, err
		}
		results = append(results, response.GetResult()...)
	}
	return results, nil
}

func queriesInRequest(queries []*qd.QueryPoints) int {
	size := 0
	for i, query := range queries {
		if size += proto.Size(query); size > maxRequestBytes && i > 0 {
			return i
		}
	}
	return len(queries)
}

func (s *spaceSearch) newQuery(filter *qd.Filter, limit int, params *qd.SearchParams) *qd.QueryPoints {
	return &qd.QueryPoints{
		CollectionName: s.collection,
		Query:          qd.NewQueryMulti([][]float32{s.vector.Vector}),
		Filter:         filter,
		Limit:          qd.PtrOf(uint64(limit)),
		Params:         params,
	}
}

// nearestQueries builds the query for the nearest points, or one for each page if strict mode limits its size.
func (s *spaceSearch) nearestQueries(filter *qd.Filter, exact bool) []*qd.QueryPoints {
	params := &qd.SearchParams{Quantization: &qd.QuantizationSearchParams{
		Rescore:      qd.PtrOf(true),
		Oversampling: qd.PtrOf(min(oversampling, s.settings.maxOversampling)),
	}}
	if exact {
		params.Exact = qd.PtrOf(true)
	} else {
		// With ACORN, Qdrant also follows the links of filtered-out points, if the filter matches a small part
		// of a segment. Otherwise the remaining points have too few links between them. This also applies without
		// a list of attempts, because a knowledge base with a quarter of a segment gets no links of its own.
		params.Acorn = &qd.AcornSearchParams{Enable: qd.PtrOf(true)}

		// A list that matches most points can still leave out all those near the query.
		if len(s.query.Attempts)+len(s.query.Points) > 0 {
			params.Acorn.MaxSelectivity = qd.PtrOf(1.0)
			params.HnswEf = qd.PtrOf(uint64(min(restrictedBreadth, s.settings.maxBreadth)))
		}
	}

	var queries []*qd.QueryPoints
	for offset := 0; offset < s.query.Limit; offset += s.settings.maxQueryLimit {
		query := s.newQuery(filter, min(s.query.Limit-offset, s.settings.maxQueryLimit), params)
		query.WithPayload = qd.NewWithPayloadInclude(fieldDocument, fieldAttempt, fieldChunk)
		if offset > 0 {
			query.Offset = qd.PtrOf(uint64(offset))
		}
		queries = append(queries, query)
	}
	return queries
}

// scoreQueries builds the queries for the cosines of the given points.
func (s *spaceSearch) scoreQueries(ids []*qd.PointId) []*qd.QueryPoints {
	// Where exact is forbidden, Qdrant still scans so few points instead of using the graph.
	params := &qd.SearchParams{
		Exact:        qd.PtrOf(s.settings.allowExact),
		Quantization: &qd.QuantizationSearchParams{Ignore: qd.PtrOf(true)},
	}

	var queries []*qd.QueryPoints
	for batch := range slices.Chunk(ids, min(s.settings.maxConditionIDs, s.settings.maxQueryLimit)) {
		queries = append(queries, s.newQuery(scopeFilter(s.scope, qd.NewHasID(batch...)), len(batch), params))
	}
	return queries
}

// readNearest joins the pages of a result. Pages of an approximate search may overlap.
func (s *spaceSearch) readNearest(pages []*qd.BatchResult) []storeapi.NearPoint {
	var points []storeapi.NearPoint
	seen := make(map[storeapi.PointRef]bool)
	for _, page := range pages {
		for _, p := range page.GetResult() {
			if ref := pointRef(p.GetPayload()); !seen[ref] {
				seen[ref] = true
				points = append(points, storeapi.NearPoint{PointRef: ref, Space: s.vector.Space, Cosine: p.GetScore()})
			}
		}
	}
	return points
}

func (s *spaceSearch) readScores(results []*qd.BatchResult, refs map[string]storeapi.PointRef) []storeapi.NearPoint {
	var points []storeapi.NearPoint
	for _, result := range results {
		for _, p := range result.GetResult() {
			ref := refs[p.GetId().GetUuid()]
			points = append(points, storeapi.NearPoint{PointRef: ref, Space: s.vector.Space, Cosine: p.GetScore()})
		}
	}
	return points
}

// pointIDs returns the point ids of refs, and a map from each id back to its reference.
func pointIDs(sc storeapi.Scope, refs []storeapi.PointRef) ([]*qd.PointId, map[string]storeapi.PointRef) {
	ids := make([]*qd.PointId, len(refs))
	byID := make(map[string]storeapi.PointRef, len(refs))
	for i, ref := range refs {
		ids[i] = pointID(sc, ref.Attempt, ref.Ordinal)
		byID[ids[i].GetUuid()] = ref
	}
	return ids, byID
}

func pointRef(payload map[string]*qd.Value) storeapi.PointRef {
	return storeapi.PointRef{
		Document: payload[fieldDocument].GetStringValue(),
		Attempt:  decodeAttempt(payload[fieldAttempt].GetStringValue()),
		Ordinal:  int(payload[fieldChunk].GetIntegerValue()),
	}
}
