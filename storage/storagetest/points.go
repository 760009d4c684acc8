package storagetest

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/google/uuid"

	"granary.dev/granary/internal/domain/storeapi"
)

// RunVectors runs the conformance tests of [storeapi.VectorStore]. open is called once for each test, and may
// return a store that holds other tests' data.
func RunVectors(t *testing.T, open func(t *testing.T) storeapi.VectorStore) {
	t.Helper()
	for _, p := range []struct {
		name string
		run  func(t *testing.T, s *vectorSuite)
	}{
		{"C5_TheNearestComeFirstByTheirBestWindow", nearestFirst},
		{"C5_NamedPointsAreScored", namedScored},
		{"C5_AttemptsAreChosenOrLeftOut", attemptsChosen},
		{"C5_SpacesAndModelsDoNotMix", spacesApart},
		{"INV9_WritingTwiceLeavesOne", writtenTwice},
		{"INV9_AnAttemptOfThousandsOfChunks", writtenMany},
		{"INV13_TenantsAndIncarnationsDoNotMix", scopesApart},
		{"I3_WhatIsDeletedIsGone", deletedGone},
		{"NothingIsAskedOfAnEmptyStore", emptyStore},
		{"FirstWritersDoNotDisturbEachOther", firstWriters},
	} {
		t.Run(p.name, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
			defer cancel()
			p.run(t, &vectorSuite{
				VectorStore: open(t),
				ctx:         ctx,
				model:       "model/" + uuid.NewString(),
				scope:       storeapi.Scope{Tenant: "acme-" + uuid.NewString(), UID: uuid.NewString()},
			})
		})
	}
}

type vectorSuite struct {
	storeapi.VectorStore
	ctx   context.Context
	model string
	scope storeapi.Scope
}

// attempt makes a new attempt of a document.
func (s *vectorSuite) attempt(document string) storeapi.Attempt {
	return storeapi.Attempt{Scope: s.scope, Document: document, Version: 1, ID: uuid.NewString()}
}

// angle returns a unit vector at the given angle.
func angle(degrees float64) []float32 {
	sin, cos := math.Sincos(degrees * math.Pi / 180)
	return []float32{float32(cos), float32(sin), 0, 0}
}

// pointsAt returns one point for each list of angles, with a window for each angle.
func pointsAt(windows ...[]float64) []storeapi.Point {
	out := make([]storeapi.Point, len(windows))
	for i, list := range windows {
		out[i].Ordinal = i
		for _, a := range list {
			out[i].Vectors = append(out[i].Vectors, angle(a))
		}
	}
	return out
}

func (s *vectorSuite) put(t *testing.T, a storeapi.Attempt, p ...storeapi.Point) {
	t.Helper()
	must(t, s.PutPoints(s.ctx, a, s.model, p))
}

// nearest runs a query, by default for the vector at angle 0.
func (s *vectorSuite) nearest(t *testing.T, q storeapi.NearestQuery) (near, scored []storeapi.NearPoint) {
	t.Helper()
	q.Model = cmp.Or(q.Model, s.model)
	if q.Vectors == nil {
		q.Vectors = []storeapi.SpaceVector{{Vector: angle(0)}}
	}
	near, scored, err := s.NearestPoints(s.ctx, s.scope, q)
	must(t, err)
	return near, scored
}

func (s *vectorSuite) wantNear(t *testing.T, what string, got []storeapi.NearPoint, want ...string) {
	t.Helper()
	names := make([]string, len(got))
	for i, p := range got {
		names[i] = fmt.Sprintf("%s/%d", p.Document, p.Ordinal)
	}
	if !slices.Equal(names, want) {
		t.Errorf("%s: %v, want %v", what, names, want)
	}
}

func (s *vectorSuite) wantCosine(t *testing.T, got storeapi.NearPoint, degrees float64) {
	t.Helper()
	if want := math.Cos(degrees * math.Pi / 180); math.Abs(float64(got.Cosine)-want) > 1e-4 {
		t.Errorf("%s/%d has the cosine %v, want %v", got.Document, got.Ordinal, got.Cosine, want)
	}
}

func nearestFirst(t *testing.T, s *vectorSuite) {
	a, b := s.attempt("a"), s.attempt("b")
	s.put(t, a, pointsAt([]float64{50}, []float64{170, 10, 90}, []float64{120})...)
	s.put(t, b, pointsAt([]float64{30}, []float64{100, 20})...)
	near, scored := s.nearest(t, storeapi.NearestQuery{Limit: 4})
	s.wantNear(t, "the nearest four", near, "a/1", "b/1", "b/0", "a/0")
	if len(scored) > 0 || near[0].Attempt != a.ID {
		t.Errorf("found %+v, and scored %+v", near, scored)
	}
	for i, degrees := range []float64{10, 20, 30, 50} {
		s.wantCosine(t, near[i], degrees)
	}
}

func namedScored(t *testing.T, s *vectorSuite) {
	a := s.attempt("a")
	s.put(t, a, pointsAt([]float64{5}, []float64{80, 60}, []float64{120})...)
	ask := []storeapi.PointRef{{Document: "a", Attempt: a.ID, Ordinal: 1}, {Document: "a", Attempt: a.ID, Ordinal: 2}, {
		Document: "a",
		Attempt:  a.ID,
		Ordinal:  7,
	}}
	near, scored := s.nearest(t, storeapi.NearestQuery{Limit: 1, Score: ask})
	slices.SortFunc(scored, func(a, b storeapi.NearPoint) int { return cmp.Compare(a.Ordinal, b.Ordinal) })
	s.wantNear(t, "the nearest", near, "a/0")
	s.wantNear(t, "those named", scored, "a/1", "a/2")
	if len(scored) == 2 {
		s.wantCosine(t, scored[0], 60)
		s.wantCosine(t, scored[1], 120)
	}
	near, scored = s.nearest(t, storeapi.NearestQuery{Score: ask[:1]})
	s.wantNear(t, "the nearest none", near)
	s.wantNear(t, "the one named", scored, "a/1")
}

func attemptsChosen(t *testing.T, s *vectorSuite) {
	a, b, c := s.attempt("a"), s.attempt("b"), s.attempt("c")
	for i, x := range []storeapi.Attempt{a, b, c} {
		s.put(t, x, pointsAt([]float64{float64(10 * i)})...)
	}
	near, _ := s.nearest(t, storeapi.NearestQuery{Limit: 10, Attempts: []string{b.ID, c.ID, uuid.NewString()}})
	s.wantNear(t, "only b and c", near, "b/0", "c/0")
	near, _ = s.nearest(t, storeapi.NearestQuery{Limit: 10, Attempts: []string{b.ID}, Except: true})
	s.wantNear(t, "all but b", near, "a/0", "c/0")
	near, scored := s.nearest(t, storeapi.NearestQuery{
		Limit:    10,
		Attempts: []string{b.ID},
		Score:    []storeapi.PointRef{{Document: "a", Attempt: a.ID}},
	})
	s.wantNear(t, "only b", near, "b/0")
	s.wantNear(t, "a is scored all the same", scored, "a/0")

	d := s.attempt("d")
	s.put(t, d, pointsAt([]float64{1}, []float64{15})...)
	second := []storeapi.PointRef{{Document: "d", Attempt: d.ID, Ordinal: 1}}
	near, _ = s.nearest(t, storeapi.NearestQuery{Limit: 10, Points: second})
	s.wantNear(t, "only one point", near, "d/1")
	near, _ = s.nearest(t, storeapi.NearestQuery{Limit: 2, Attempts: []string{b.ID, c.ID}, Points: second})
	s.wantNear(t, "the nearest of b, c and one point", near, "b/0", "d/1")
}

func spacesApart(t *testing.T, s *vectorSuite) {
	a := s.attempt("a")
	points := pointsAt([]float64{40}, []float64{20})
	points[1].Space = 1
	s.put(t, a, points...)
	must(t, s.PutPoints(s.ctx, a, s.model+"/2", []storeapi.Point{{Vectors: [][]float32{{1, 0}}}}))
	near, _ := s.nearest(t, storeapi.NearestQuery{Limit: 5})
	s.wantNear(t, "in one space", near, "a/0")
	near, scored := s.nearest(t, storeapi.NearestQuery{
		Limit:   5,
		Vectors: []storeapi.SpaceVector{{Vector: angle(0)}, {Space: 1, Vector: angle(0)}},
		Score:   []storeapi.PointRef{{Document: "a", Attempt: a.ID}, {Document: "a", Attempt: a.ID, Ordinal: 1}},
	})
	slices.SortFunc(near, func(a, b storeapi.NearPoint) int { return cmp.Compare(a.Ordinal, b.Ordinal) })
	s.wantNear(t, "in both spaces", near, "a/0", "a/1")
	if len(near) != 2 || near[0].Space != 0 || near[1].Space != 1 || len(scored) != 2 {
		t.Errorf("found %+v, scored %+v", near, scored)
	}
	s.wantPoints(t, a, 2)
	near, _ = s.nearest(t, storeapi.NearestQuery{
		Limit:   5,
		Model:   s.model + "/2",
		Vectors: []storeapi.SpaceVector{{Vector: []float32{0, 1}}},
	})
	s.wantNear(t, "by the other model", near, "a/0")
}

func (s *vectorSuite) wantPoints(t *testing.T, a storeapi.Attempt, want int) {
	t.Helper()
	n, err := s.CountPoints(s.ctx, a, s.model)
	must(t, err)
	of, err := s.AttemptPoints(s.ctx, a.Scope, s.model)
	must(t, err)
	if n != want || of[a.ID] != want {
		t.Errorf("%s has %d points, by the list %d, want %d", a.Document, n, of[a.ID], want)
	}
}

func writtenTwice(t *testing.T, s *vectorSuite) {
	a := s.attempt("a")
	s.put(t, a, pointsAt([]float64{50}, []float64{10})...)
	s.put(t, a, pointsAt([]float64{5, 70}, []float64{10})...)
	s.wantPoints(t, a, 2)
	near, _ := s.nearest(t, storeapi.NearestQuery{Limit: 5})
	s.wantNear(t, "as written last", near, "a/0", "a/1")
}

func writtenMany(t *testing.T, s *vectorSuite) {
	const many = 2600
	a := s.attempt("a")
	points := make([]storeapi.Point, many)
	for i := range points {
		points[i] = storeapi.Point{Ordinal: i, Vectors: [][]float32{angle(180 * float64(i) / many)}}
	}
	s.put(t, a, points...)
	s.wantPoints(t, a, many)
	near, _ := s.nearest(t, storeapi.NearestQuery{Limit: 3})
	s.wantNear(t, "of many", near, "a/0", "a/1", "a/2")
}

func scopesApart(t *testing.T, s *vectorSuite) {
	mine := s.attempt("mine")
	s.put(t, mine, pointsAt([]float64{40})...)
	for _, other := range []storeapi.Scope{{Tenant: s.scope.Tenant, UID: uuid.NewString()}, {Tenant: "other", UID: s.scope.UID}} {
		theirs := storeapi.Attempt{
			Scope:    other,
			Document: "theirs",
			Version:  1,
			ID:       mine.ID,
		} // even the same attempt ID
		s.put(t, theirs, pointsAt([]float64{0})...)
		near, scored := s.nearest(t, storeapi.NearestQuery{
			Limit:    5,
			Attempts: []string{mine.ID},
			Score:    []storeapi.PointRef{{Document: "mine", Attempt: mine.ID}},
		})
		s.wantNear(t, "mine", near, "mine/0")
		if len(scored) != 1 {
			t.Errorf("scored %+v", scored)
		}
		s.wantPoints(t, mine, 1)
		must(t, s.DeletePoints(s.ctx, other, []string{mine.ID}))
		s.wantPoints(t, theirs, 0)
		s.put(t, theirs, pointsAt([]float64{0})...)
		must(t, s.DeleteScopePoints(s.ctx, other))
		must(t, s.EraseScopePoints(s.ctx, other))
		s.wantPoints(t, theirs, 0)
		s.wantPoints(t, mine, 1)
	}
}

func deletedGone(t *testing.T, s *vectorSuite) {
	a, b, c := s.attempt("a"), s.attempt("b"), s.attempt("c")
	other := storeapi.Attempt{
		Scope:    storeapi.Scope{Tenant: s.scope.Tenant, UID: uuid.NewString()},
		Document: "other",
		ID:       uuid.NewString(),
	}
	for _, x := range []storeapi.Attempt{a, b, c, other} {
		s.put(t, x, pointsAt([]float64{10}, []float64{20})...)
	}
	must(t, s.PutPoints(s.ctx, c, s.model+"/2", pointsAt([]float64{10})))
	must(t, s.DeletePoints(s.ctx, s.scope, []string{a.ID, b.ID, uuid.NewString()}))
	must(t, s.DeletePoints(s.ctx, s.scope, []string{a.ID}))
	s.wantPoints(t, a, 0)
	s.wantPoints(t, c, 2)
	near, _ := s.nearest(t, storeapi.NearestQuery{Limit: 10})
	s.wantNear(t, "what is left", near, "c/0", "c/1")
	must(t, s.DeleteScopePoints(s.ctx, s.scope, s.model+"/2", "unknown"))
	s.wantPoints(t, c, 0)
	if left, err := s.AttemptPoints(s.ctx, s.scope, s.model+"/2"); err != nil || len(left) != 1 || left[c.ID] != 1 {
		t.Errorf("left under the other model: %v, %v", left, err)
	}
	later := s.attempt("c")
	s.put(t, later, pointsAt([]float64{10})...)
	s.put(t, a, pointsAt([]float64{10})...)
	must(t, s.EraseDocumentPoints(s.ctx, s.scope, []string{"c", "unknown"}))
	s.wantPoints(t, later, 0)
	if left, err := s.AttemptPoints(s.ctx, s.scope, s.model+"/2"); err != nil || len(left) != 0 {
		t.Errorf("left of the document: %v, %v", left, err)
	}
	s.wantPoints(t, a, 1)
	must(t, s.DeleteScopePoints(s.ctx, s.scope))
	s.wantPoints(t, a, 0)
	s.wantPoints(t, other, 2)
	must(t, s.EraseTenantPoints(s.ctx, s.scope.Tenant))
	s.wantPoints(t, other, 0)
}

func emptyStore(t *testing.T, s *vectorSuite) {
	a := s.attempt("a")
	s.wantPoints(t, a, 0)
	near, scored := s.nearest(t, storeapi.NearestQuery{
		Limit: 5,
		Score: []storeapi.PointRef{{Document: "a", Attempt: a.ID}},
	})
	if len(near)+len(scored) > 0 {
		t.Errorf("found %+v, scored %+v", near, scored)
	}
	must(t, s.PutPoints(s.ctx, a, s.model, nil))
	must(t, s.DeletePoints(s.ctx, s.scope, nil))
	must(t, s.DeletePoints(s.ctx, s.scope, []string{a.ID}))
	must(t, s.EraseDocumentPoints(s.ctx, s.scope, []string{"a"}))
	must(t, s.DeleteScopePoints(s.ctx, s.scope, s.model))
	must(t, s.EraseTenantPoints(s.ctx, s.scope.Tenant))
}

func firstWriters(t *testing.T, s *vectorSuite) {
	var writers sync.WaitGroup
	attempts := make([]storeapi.Attempt, 8)
	for i := range attempts {
		attempts[i] = s.attempt(fmt.Sprint("d", i))
		writers.Go(func() {
			if err := s.PutPoints(s.ctx, attempts[i], s.model, pointsAt([]float64{float64(i)})); err != nil {
				t.Errorf("writer %d: %v", i, err)
			}
		})
	}
	writers.Wait()
	for _, a := range attempts {
		s.wantPoints(t, a, 1)
	}
}
