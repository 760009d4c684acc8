package qdrant_test

import (
	"context"
	"slices"
	"sync"
	"testing"
	"time"

	qd "github.com/qdrant/go-client/qdrant"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/storage/qdrant"
	"granary.dev/granary/storage/qdranttest"
)

// removeGlobalGraph gives collections the settings that earlier releases created them with.
func removeGlobalGraph(t *testing.T, s server) {
	t.Helper()
	updateCollections(
		t,
		s,
		qdrant.DefaultPrefix,
		&qd.UpdateCollection{HnswConfig: &qd.HnswConfigDiff{M: qd.PtrOf(uint64(0))}},
	)
}

func TestSearchesAreExactUntilACollectionHasAGlobalGraph_A9(t *testing.T) {
	server, a := qdranttest.New(t, ""), attempt()
	newNode := func() *qdrant.Store { return open(t, qdrant.Config{Address: server.Addr(), Timeout: time.Minute}) }

	var mu sync.Mutex
	var exact []bool
	var updateErr error
	server.On(func(_ context.Context, _ string, request any) error {
		mu.Lock()
		defer mu.Unlock()
		switch r := request.(type) {
		case *qd.QueryBatchPoints:
			exact = append(exact, r.GetQueryPoints()[0].GetParams().GetExact())
		case *qd.UpdateCollection:
			return updateErr
		}
		return nil
	})
	failUpdates := func(err error) {
		mu.Lock()
		defer mu.Unlock()
		updateErr = err
	}
	expectQueries := func(when string, s *qdrant.Store, limit int, wantExact ...bool) {
		t.Helper()
		query := storeapi.NearestQuery{
			Model:   "m",
			Limit:   limit,
			Vectors: []storeapi.SpaceVector{{Vector: []float32{1, 0}}},
		}
		_, _, err := s.NearestPoints(t.Context(), a.Scope, query)
		must(t, err)

		mu.Lock()
		defer mu.Unlock()
		if !slices.Equal(exact, wantExact) {
			t.Errorf("%s: the queries had exact = %v, want %v", when, exact, wantExact)
		}
		exact = nil
	}

	must(t, newNode().PutPoints(t.Context(), a, "m", twoPoints))
	expectQueries("in a new collection", newNode(), 2, false)
	expectQueries("with a short result", newNode(), 3, false, true)

	removeGlobalGraph(t, server)
	failUpdates(status.Error(codes.PermissionDenied, "the key may not manage collections"))
	first := newNode()
	expectQueries("if the collection cannot be updated", first, 2, true)

	failUpdates(nil)
	first.ReloadSettings()
	expectQueries("during the rebuild", first, 2, true)
	expectQueries("on a node that starts during the rebuild", newNode(), 2, true)

	server.Optimize()
	first.ReloadSettings()
	expectQueries("after the rebuild", first, 2, false)
	expectQueries("on a node that starts after the rebuild", newNode(), 2, false)
}

func TestSearchesOfFewVectorsInMemoryAreExact_A9(t *testing.T) {
	const thresholdVectors = qdranttest.DefaultThresholdKB << 10 / (2 * 4)
	for name, c := range map[string]struct {
		matches, total    int
		onDisk, wantExact bool
	}{
		"just above Qdrant's threshold": {matches: 2 * thresholdVectors, wantExact: true},
		"far above it":                  {matches: 20 * thresholdVectors},
		"a small share of many":         {matches: 20 * thresholdVectors, total: 2000 * thresholdVectors, wantExact: true},
		"an unknown number":             {},
		"vectors on disk":               {matches: 2 * thresholdVectors, onDisk: true},
	} {
		server, a := qdranttest.New(t, ""), attempt()
		s := open(t, qdrant.Config{Address: server.Addr(), Timeout: time.Minute, OnDisk: c.onDisk})
		must(t, s.PutPoints(t.Context(), a, "m", twoPoints))

		server.On(func(_ context.Context, _ string, request any) error {
			if r, ok := request.(*qd.QueryBatchPoints); ok &&
				r.GetQueryPoints()[0].GetParams().GetExact() != c.wantExact {
				t.Errorf("%s: want exact = %v", name, c.wantExact)
			}
			return nil
		})
		near, _, err := s.NearestPoints(t.Context(), a.Scope, storeapi.NearestQuery{
			Model:   "m",
			Limit:   2,
			Matches: c.matches,
			Total:   c.total,
			Vectors: []storeapi.SpaceVector{{Vector: []float32{1, 0}}},
		})
		if err != nil || len(near) != 2 {
			t.Errorf("%s: found %v, %v", name, near, err)
		}
	}
}
