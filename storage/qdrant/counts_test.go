package qdrant_test

import (
	"context"
	"maps"
	"strings"
	"testing"

	qd "github.com/qdrant/go-client/qdrant"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"

	"granary.dev/granary/storage/qdrant"
	"granary.dev/granary/storage/qdranttest"
)

// limitQueries turns on strict mode with max_query_limit for the collections of a prefix.
func limitQueries(t *testing.T, s server, prefix string, limit uint32) {
	if fake, ok := s.(*qdranttest.Server); ok {
		fake.On(func(_ context.Context, _ string, request any) error {
			facet, _ := request.(*qd.FacetCounts)
			if scroll, _ := request.(*qd.ScrollPoints); facet.GetLimit() > uint64(limit) || scroll.GetLimit() > limit {
				return status.Error(codes.InvalidArgument, "Bad request: Limit exceeded")
			}
			return nil
		})
		return
	}
	conn, err := grpc.NewClient(s.Addr(), grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = conn.Close() }()
	collections := qd.NewCollectionsClient(conn)
	list, err := collections.List(t.Context(), &qd.ListCollectionsRequest{})
	for _, c := range list.GetCollections() {
		if err == nil && strings.HasPrefix(c.GetName(), prefix+"_") {
			_, err = collections.Update(t.Context(), &qd.UpdateCollection{CollectionName: c.GetName(),
				StrictModeConfig: &qd.StrictModeConfig{Enabled: qd.PtrOf(true), MaxQueryLimit: &limit}})
		}
	}
	if err != nil {
		t.Fatal(err)
	}
}

func TestPointsAreCountedUnderAQueryLimit_E3(t *testing.T) {
	onEachServer(t, "", func(t *testing.T, server server) {
		s, scope, want := open(
			t,
			qdrant.Config{Address: server.Addr(), Prefix: "strict"},
		), attempt().Scope, map[string]int{}
		for range 5 {
			a := attempt()
			a.Scope, want[a.ID] = scope, len(twoPoints)
			if err := s.PutPoints(t.Context(), a, "m", twoPoints); err != nil {
				t.Fatal(err)
			}
		}
		if err := s.PutPoints(t.Context(), attempt(), "m", twoPoints); err != nil { // of another knowledge base
			t.Fatal(err)
		}
		limitQueries(t, server, "strict", 3)
		if got, err := s.AttemptPoints(t.Context(), scope, "m"); err != nil || !maps.Equal(got, want) {
			t.Errorf("got %v, want %v: %v", got, want, err)
		}
	})
}
