package search_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/search"
)

// Ties have the same order however the index was built, also when the limit falls among them.
func TestC5_EqualScoresHaveOneOrder(t *testing.T) {
	var docs []search.SegmentDoc
	for i := range 300 {
		docs = append(docs, in("en", fmt.Sprintf("n%03d", i), "Berth five is free.", 1, 0))
	}
	var want []string
	for seed := range uint64(3) {
		r := rand.New(rand.NewPCG(seed, 1))
		r.Shuffle(len(docs), func(i, j int) { docs[i], docs[j] = docs[j], docs[i] })
		x := search.New(search.Options{})
		for part := range slices.Chunk(docs, 100) {
			apply(t, x, search.Batch{Revision: 1, Add: []*search.Segment{segment(t, part...)}})
		}
		for _, mode := range []search.Mode{search.ModeKeyword, search.ModeVector, search.ModeHybrid} {
			for _, top := range []int{100, 1, 7, 50} {
				q := words("berth free")
				q.Mode, q.TopN, q.Vectors = mode, top, []pipeline.QueryVector{{Vector: []float32{1, 0}}}
				got := ids(find(t, x.View(), q).Hits)
				if want == nil {
					want = got
				}
				if !slices.Equal(got, want[:top]) {
					t.Fatalf("seed %d, mode %d: the first %d are %v", seed, mode, top, got)
				}
			}
		}
		x.Close()
	}
}
