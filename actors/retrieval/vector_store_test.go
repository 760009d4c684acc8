package retrieval_test

import (
	"context"
	"testing"

	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
)

// crowdedStore fills each response with points that the search cannot use, while isCrowded is set.
type crowdedStore struct {
	storeapi.VectorStore
	isCrowded bool
	requests  int
}

func (s *crowdedStore) NearestPoints(
	_ context.Context,
	_ storeapi.Scope,
	q storeapi.NearestQuery,
) (near, scored []storeapi.NearPoint, err error) {
	s.requests++
	if s.isCrowded {
		near = make([]storeapi.NearPoint, q.Limit)
	}
	return near, nil, nil
}

func TestAVectorSearchThatGivesUpSaysSoAndIsNotCached_E3(t *testing.T) {
	f, store := newFixture(t), &crowdedStore{isCrowded: true}
	f.config.Vectors, f.index.Vectors = store, kb.VectorsQdrant
	f.enableResultCache()

	out, err := f.trySearch("valve", hybrid)
	if err != nil || out.GetFallbackUsed() != "partial_vector_search" || out.GetMessage() == "" {
		t.Fatalf("got %v, %v", out, err)
	}

	store.isCrowded, store.requests = false, 0
	out, err = f.trySearch("valve", hybrid)
	if err != nil || out.GetFallbackUsed() != "" || store.requests == 0 {
		t.Errorf("the next search got %v, %v after %d requests", out, err, store.requests)
	}
}
