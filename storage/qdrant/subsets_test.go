package qdrant_test

import (
	"context"
	"slices"
	"strconv"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/storage/qdrant"
	"granary.dev/granary/storage/qdranttest"
)

func TestALongListIsSearchedInRequestsOfBoundedSize_C5(t *testing.T) {
	const grpcDefaultLimit = 4 << 20
	server := qdranttest.New(t, "")
	server.On(func(_ context.Context, _ string, request any) error {
		if size := proto.Size(request.(proto.Message)); size > grpcDefaultLimit {
			t.Errorf("a request has %d bytes", size)
		}
		return nil
	})
	s, a := open(t, qdrant.Config{Address: server.Addr(), Timeout: time.Minute}), attempt()

	nearestFirst := []string{"hidden", "119999", "0", "60000", "1"}
	for i, id := range nearestFirst {
		a.ID = id
		must(t, s.PutPoints(t.Context(), a, "m", []storeapi.Point{{Vectors: [][]float32{{1, float32(i)}}}}))
	}

	query := storeapi.NearestQuery{Model: "m", Limit: 3, Vectors: []storeapi.SpaceVector{{Vector: []float32{1, 0}}}}
	for i := range 120_000 {
		query.Attempts = append(query.Attempts, strconv.Itoa(i))
	}
	near, _, err := s.NearestPoints(t.Context(), a.Scope, query)
	must(t, err)

	hasAttempt := func(p storeapi.NearPoint, id string) bool { return p.Attempt == id }
	if want := nearestFirst[1:4]; !slices.EqualFunc(near, want, hasAttempt) {
		t.Errorf("found %v, want %v", near, want)
	}
}
