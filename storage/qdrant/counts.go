package qdrant

import (
	"context"

	qd "github.com/qdrant/go-client/qdrant"

	"granary.dev/granary/internal/domain/storeapi"
)

const (
	// maxFacetAttempts is the limit of a facet. A response of that size fits into maxResponse.
	maxFacetAttempts = 1 << 20
	// scrollPoints is the maximum page size of a scroll.
	scrollPoints = 4096
)

// CountPoints implements [storeapi.VectorStore].
func (s *Store) CountPoints(ctx context.Context, a storeapi.Attempt, model string) (int, error) {
	filter := scopeFilter(a.Scope, qd.NewMatchKeyword(fieldAttempt, encodeAttempt(a.ID)))
	counts, err := s.countInCollections(ctx, model, func(collection string, current settings) (map[string]int, error) {
		n, err := s.count(ctx, collection, filter, current)
		return map[string]int{a.ID: n}, err
	})
	return counts[a.ID], err
}

// countScope counts a knowledge base's points in one collection.
func (s *Store) countScope(ctx context.Context, collection string, sc storeapi.Scope) (int64, error) {
	var n int
	err := s.withSettings(ctx, collection, func(current settings) (err error) {
		n, err = s.count(ctx, collection, scopeFilter(sc), current)
		return err
	})
	if isNotFound(err) {
		return 0, nil
	}
	return int64(n), storeError(ctx, err)
}

// count is exact, also where strict mode forbids an exact count.
func (s *Store) count(ctx context.Context, collection string, filter *qd.Filter, current settings) (n int, err error) {
	if !current.allowExact {
		counts, err := s.countByScroll(ctx, collection, filter, current)
		for _, points := range counts {
			n += points
		}
		return n, err
	}

	ctx, cancel := withWriteTimeout(ctx) // Qdrant queues a count behind writes
	defer cancel()

	r, err := s.points.Count(ctx, &qd.CountPoints{CollectionName: collection, Exact: qd.PtrOf(true), Filter: filter})
	return int(r.GetResult().GetCount()), err
}

// AttemptPoints implements [storeapi.VectorStore]. It requests one facet. It scrolls through the points instead
// if strict mode forbids a facet of that size, or if the knowledge base is too large for one request.
func (s *Store) AttemptPoints(ctx context.Context, sc storeapi.Scope, model string) (map[string]int, error) {
	filter := scopeFilter(sc)
	return s.countInCollections(ctx, model, func(collection string, current settings) (map[string]int, error) {
		if current.maxQueryLimit >= maxFacetAttempts {
			counts, err := s.countByFacet(ctx, collection, filter)
			if err == nil && len(counts) < maxFacetAttempts {
				return counts, nil
			}
		}
		return s.countByScroll(ctx, collection, filter, current)
	})
}

// countInCollections sums the counts by attempt that count returns for each of a model's collections.
func (s *Store) countInCollections(
	ctx context.Context,
	model string,
	count func(collection string, current settings) (map[string]int, error),
) (map[string]int, error) {
	names, err := s.listCollections(ctx, s.matchModel(model))
	if err != nil {
		return nil, err
	}

	total := make(map[string]int)
	for _, name := range names {
		var counts map[string]int
		err := s.withSettings(ctx, name, func(current settings) (err error) {
			counts, err = count(name, current)
			return err
		})
		if err != nil && !isNotFound(err) {
			return nil, storeError(ctx, err)
		}

		for attempt, n := range counts {
			total[attempt] += n
		}
	}
	return total, nil
}

// countByFacet requests an approximate facet, which takes one pass over each segment. An exact one would run a
// separate read for each attempt. The approximate facet lists all attempts, but may count a point twice while
// Qdrant moves it between segments.
func (s *Store) countByFacet(ctx context.Context, collection string, filter *qd.Filter) (map[string]int, error) {
	// A large facet that times out is no outage, so it ends before it would count against the breaker.
	ctx, cancel := context.WithTimeout(ctx, slowWrite/2)
	defer cancel()

	r, err := s.points.Facet(ctx, &qd.FacetCounts{
		CollectionName: collection,
		Key:            fieldAttempt,
		Filter:         filter,
		Limit:          qd.PtrOf(uint64(maxFacetAttempts)),
	})

	counts := make(map[string]int, len(r.GetHits()))
	for _, hit := range r.GetHits() {
		if hit.GetCount() > 0 {
			counts[decodeAttempt(hit.GetValue().GetStringValue())] = int(hit.GetCount())
		}
	}
	return counts, err
}

// countByScroll counts the points of each attempt by paging through them.
func (s *Store) countByScroll(
	ctx context.Context,
	collection string,
	filter *qd.Filter,
	current settings,
) (map[string]int, error) {
	counts := make(map[string]int)
	var offset *qd.PointId
	for {
		callCtx, cancel := withWriteTimeout(ctx)
		page, err := s.points.Scroll(callCtx, &qd.ScrollPoints{
			CollectionName: collection,
			Filter:         filter,
			Offset:         offset,
			Limit:          qd.PtrOf(uint32(min(scrollPoints, current.maxQueryLimit))),
			WithPayload:    qd.NewWithPayloadInclude(fieldAttempt),
		})
		cancel()
		if err != nil {
			return nil, err
		}

		for _, p := range page.GetResult() {
			counts[decodeAttempt(p.GetPayload()[fieldAttempt].GetStringValue())]++
		}
		if offset = page.GetNextPageOffset(); offset == nil {
			return counts, nil
		}
	}
}
