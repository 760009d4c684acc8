package qdrant_test

import (
	"context"
	"maps"
	"math"
	"slices"
	"testing"
	"time"

	"github.com/google/uuid"
	qd "github.com/qdrant/go-client/qdrant"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/storage/qdrant"
	"granary.dev/granary/storage/qdranttest"
)

func TestEveryOperationStaysWithinTheLimitsOfStrictMode_A9(t *testing.T) {
	const attempts, pointsEach = 8, 5
	strict := &qd.StrictModeConfig{
		Enabled:               qd.PtrOf(true),
		MaxQueryLimit:         qd.PtrOf(uint32(4)),
		ConditionMaxSize:      qd.PtrOf(uint64(2)),
		FilterMaxConditions:   qd.PtrOf(uint64(5)),
		SearchMaxHnswEf:       qd.PtrOf(uint32(128)),
		SearchMaxBatchsize:    qd.PtrOf(uint64(1)),
		UpsertMaxBatchsize:    qd.PtrOf(uint64(3)),
		SearchAllowExact:      qd.PtrOf(false),
		SearchMaxOversampling: qd.PtrOf(float32(1.5)),
	}

	onEachServer(t, "", func(t *testing.T, server server) {
		ctx, prefix := t.Context(), uuid.NewString()
		s := open(t, qdrant.Config{Address: server.Addr(), Prefix: prefix, Timeout: time.Minute})

		// The store has cached the collection's settings by the time that the limits are set.
		must(t, s.PutPoints(ctx, attempt(), "m", twoPoints))
		updateCollections(t, server, prefix, &qd.UpdateCollection{StrictModeConfig: strict})

		// Each point is further from the query than the one before.
		scope := attempt().Scope
		var ids []string
		var refs []storeapi.PointRef
		for range attempts {
			a := attempt()
			a.Scope = scope
			var points []storeapi.Point
			for ordinal := range pointsEach {
				sin, cos := math.Sincos(float64(len(refs)) / 20)
				points = append(
					points,
					storeapi.Point{Ordinal: ordinal, Vectors: [][]float32{{float32(cos), float32(sin)}}},
				)
				refs = append(refs, storeapi.PointRef{Document: a.Document, Attempt: a.ID, Ordinal: ordinal})
			}
			must(t, s.PutPoints(ctx, a, "m", points))
			if n, err := s.CountPoints(ctx, a, "m"); n != pointsEach || err != nil {
				t.Fatalf("counted %d points: %v", n, err)
			}
			ids = append(ids, a.ID)
		}

		for except, want := range map[bool][]storeapi.PointRef{false: refs[5:16], true: refs[:5]} {
			if except {
				want = slices.Concat(want, refs[30:36])
			}
			near, scored, err := s.NearestPoints(ctx, scope, storeapi.NearestQuery{
				Model:    "m",
				Vectors:  []storeapi.SpaceVector{{Vector: []float32{1, 0}}},
				Limit:    11,
				Attempts: ids[1:6],
				Except:   except,
				Score:    refs[:7],
			})
			must(t, err)
			isRef := func(p storeapi.NearPoint, ref storeapi.PointRef) bool { return p.PointRef == ref }
			if !slices.EqualFunc(near, want, isRef) || len(scored) != 7 {
				t.Errorf("except %v: found %v and scored %d, want %v and 7", except, near, len(scored), want)
			}
		}

		// Each of these lists needs more conditions than a filter may have.
		for _, query := range []storeapi.NearestQuery{{Attempts: ids[1:]}, {Points: refs[pointsEach:]}} {
			query.Model, query.Limit = "m", len(refs)
			query.Vectors = []storeapi.SpaceVector{{Vector: []float32{1, 0}}}
			if near, _, err := s.NearestPoints(ctx, scope, query); err != nil || len(near) != len(refs)-pointsEach {
				t.Errorf("with a long list: found %d points: %v", len(near), err)
			}
		}

		must(t, s.EraseDocumentPoints(ctx, scope, []string{"unknown"}))
		must(t, s.DeletePoints(ctx, scope, ids[2:]))
		want := map[string]int{ids[0]: pointsEach, ids[1]: pointsEach}
		if got, err := s.AttemptPoints(ctx, scope, "m"); err != nil || !maps.Equal(got, want) {
			t.Errorf("after the deletion: got %v, want %v: %v", got, want, err)
		}
	})
}

func TestAttemptsAreListedWithoutAnExactFacet_A9(t *testing.T) {
	server := qdranttest.New(t, "")
	s, a := open(t, qdrant.Config{Address: server.Addr(), Timeout: time.Minute}), attempt()
	must(t, s.PutPoints(t.Context(), a, "m", twoPoints))

	for _, facetErr := range []error{nil, status.Error(codes.DeadlineExceeded, "facet timed out")} {
		server.On(func(_ context.Context, method string, request any) error {
			if method == "Scroll" && facetErr == nil {
				t.Error("the store scrolled, although the facet works")
			}
			facet, isFacet := request.(*qd.FacetCounts)
			if !isFacet {
				return nil
			}
			if facet.GetExact() {
				t.Error("an exact facet makes Qdrant run one read for each document")
			}
			return facetErr
		})

		got, err := s.AttemptPoints(t.Context(), a.Scope, "m")
		if want := map[string]int{a.ID: len(twoPoints)}; err != nil || !maps.Equal(got, want) {
			t.Errorf("with the facet's error %v: got %v, want %v: %v", facetErr, got, want, err)
		}
	}
}
