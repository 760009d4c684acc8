package qdrant

import (
	"context"

	qd "github.com/qdrant/go-client/qdrant"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"granary.dev/granary/internal/domain/storeapi"
)

const (
	// maxAttempts is the limit of a facet. No knowledge base has that many attempts.
	maxAttempts = 4 << 20
	// scrollPoints is the maximum page size of a scroll.
	scrollPoints = 4096
)

// AttemptPoints implements [storeapi.VectorStore]. It requests one facet, and scrolls through the points instead
// if Qdrant's strict mode rejects a facet of that size.
func (s *Store) AttemptPoints(ctx context.Context, sc storeapi.Scope, model string) (map[string]int, error) {
	names, err := s.listCollections(ctx, s.matchModel(model))
	if err != nil {
		return nil, err
	}
	out := make(map[string]int)
	for _, name := range names {
		err := s.countByFacet(ctx, name, sc, out)
		if mayBeStrictMode(err) {
			err = s.countByScroll(ctx, name, sc, out)
		}
		if err != nil && !isNotFound(err) {
			return nil, storeError(ctx, err)
		}
	}
	return out, nil
}

// mayBeStrictMode reports whether a request may have exceeded a limit of strict mode. The status code depends on
// Qdrant's version.
func mayBeStrictMode(err error) bool {
	return status.Code(err) == codes.InvalidArgument || status.Code(err) == codes.PermissionDenied
}

func (s *Store) countByFacet(ctx context.Context, collection string, sc storeapi.Scope, counts map[string]int) error {
	ctx, cancel := withWriteTimeout(ctx)
	defer cancel()
	r, err := s.points.Facet(ctx, &qd.FacetCounts{
		CollectionName: collection,
		Key:            fieldAttempt,
		Filter:         scopeFilter(sc),
		Limit:          qd.PtrOf(uint64(maxAttempts)),
		Exact:          qd.PtrOf(true),
	})
	for _, h := range r.GetHits() {
		counts[decodeAttempt(h.GetValue().GetStringValue())] += int(h.GetCount())
	}
	return err
}

// countByScroll counts points by paging through them. It halves the page size until it is within
// max_query_limit.
func (s *Store) countByScroll(ctx context.Context, collection string, sc storeapi.Scope, counts map[string]int) error {
	var offset *qd.PointId
	for limit := uint32(scrollPoints); ; {
		callCtx, cancel := withWriteTimeout(ctx)
		page, err := s.points.Scroll(callCtx, &qd.ScrollPoints{
			CollectionName: collection,
			Filter:         scopeFilter(sc),
			Offset:         offset,
			Limit:          qd.PtrOf(limit),
			WithPayload:    qd.NewWithPayloadInclude(fieldAttempt),
		})
		cancel()
		if mayBeStrictMode(err) && limit > 1 {
			limit /= 2
			continue
		}
		for _, p := range page.GetResult() {
			counts[decodeAttempt(p.GetPayload()[fieldAttempt].GetStringValue())]++
		}
		if offset = page.GetNextPageOffset(); offset == nil {
			return err
		}
	}
}
