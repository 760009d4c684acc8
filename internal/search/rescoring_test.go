package search_test

import (
	"bytes"
	"errors"
	"math"
	"slices"
	"testing"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/search"
)

// attachSecond attaches rescoring vectors to an indexed document.
func attachSecond(t *testing.T, x *search.Index, d search.SegmentDoc, vectors ...[]float32) {
	t.Helper()
	d.RescoringVectors = vectors
	apply(t, x, search.Batch{Revision: x.View().Revision(), Attach: []*search.Segment{segment(t, d)}})
}

// Three documents tie under the first model. The rescoring model separates two of them. The third has no
// rescoring vector, and ranks between them.
func TestC5_RescoringSeparatesTiedCandidates(t *testing.T) {
	x := search.New(search.Options{})
	defer x.Close()
	good, bad := in("", "good", "oats", 0.6, 0.8), in("", "bad", "oats", 0.6, 0.8)
	apply(t, x, search.Batch{
		Revision: 7,
		Add:      []*search.Segment{segment(t, good, in("", "other", "oats", 0.6, 0.8), bad)},
	})
	q := search.Query{
		Text:            "wheat",
		Vectors:         []pipeline.QueryVector{{Vector: []float32{1, 0}}},
		RescoringVector: []float32{1, 0, 0},
	}
	if x.View().UsesRescoringModel() || find(t, x.View(), q).Plan.RescoringModelChunks != 0 {
		t.Error("there are second vectors before any came")
	}
	attachSecond(t, x, good, []float32{0.8, 0.6, 0})
	attachSecond(t, x, bad, []float32{0, 1, 0})
	if v := x.View(); !v.UsesRescoringModel() || !v.HasRescoringVectors("good") || v.HasRescoringVectors("other") ||
		v.HasRescoringVectors("none") ||
		v.Revision() != 7 {
		t.Errorf("second vectors: %v, good %v, other %v",
			v.UsesRescoringModel(), v.HasRescoringVectors("good"), v.HasRescoringVectors("other"))
	}
	check := func(v *search.View) {
		t.Helper()
		r := find(t, v, q)
		if got := ids(r.Hits); !slices.Equal(got, []string{"good/0", "other/0", "bad/0"}) ||
			r.Plan.RescoringModelChunks != 2 {
			t.Errorf("order %v, %d scored twice", got, r.Plan.RescoringModelChunks)
		}
		for i, want := range []float64{0.73, 0.47, 0.21} { // a weighted mean of both; in the middle that of the others
			if math.Abs(r.Hits[i].Parts.Cosine-want) > 1e-3 {
				t.Errorf("%s: cosine %v, want %v", r.Hits[i].DocumentID, r.Hits[i].Parts.Cosine, want)
			}
		}
	}
	check(x.View())

	var snapshot bytes.Buffer
	if _, err := x.View().WriteTo(&snapshot); err != nil {
		t.Fatal(err)
	}
	again, err := search.Load(&snapshot, search.Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer again.Close()
	check(again.View())

	q.RescoringVector = nil
	if r := find(t, x.View(), q); r.Plan.RescoringModelChunks != 0 || math.Abs(r.Hits[0].Parts.Cosine-0.6) > 1e-3 {
		t.Errorf("without the question's second vector: %+v", r.Hits[0])
	}
}

// A new index copies rescoring vectors from the old one, because they are not stored anywhere else.
func TestRescoringVectorsCarryOverToANewIndex(t *testing.T) {
	d := doc("a", 1, "one", "two", "three")
	d.RescoringVectors = [][]float32{{0.6, 0.8}, nil, {-1, 0}}
	v := indexOf(t, doc("first", 1, "x"), d)
	got := v.RescoringVectors("a", "attempt-1")
	if len(got) != 3 || got[1] != nil || v.RescoringVectors("a", "attempt-2") != nil ||
		v.RescoringVectors("first", "attempt-1") != nil ||
		v.RescoringVectors("none", "") != nil {
		t.Fatalf("got %v", got)
	}
	for i, want := range d.RescoringVectors {
		for j := range want {
			if math.Abs(float64(got[i][j]-want[j])) > 1e-4 {
				t.Errorf("chunk %d: %v, want %v", i, got[i], want)
			}
		}
	}
}

func TestMismatchedRescoringVectorsAreRejected(t *testing.T) {
	for name, vectors := range map[string][][]float32{
		"too few": {{1}}, "not a number": {{float32(math.NaN())}, nil}, "empty": {{}, {1}},
	} {
		d := doc("a", 1, "one", "two")
		d.RescoringVectors = vectors
		if _, err := search.BuildSegment([]search.SegmentDoc{d}); !errors.Is(err, search.ErrInvalidVectors) {
			t.Errorf("%s: %v", name, err)
		}
	}
}
