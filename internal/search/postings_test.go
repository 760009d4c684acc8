package search

import (
	"math/rand/v2"
	"slices"
	"testing"
)

func TestBatchesHaveThePostingsThatWereWritten_C5(t *testing.T) {
	r := rand.New(rand.NewPCG(7, 1))
	sizes := []uint32{1, 1, 1, 2, 3, 63, 64, 65, 128, 129, 130, 20_000} // around the limits of one byte
	for range 500 {
		want := make([]posting, 1+r.IntN(40))
		w, end := beginPostings(nil, len(want)), uint32(0)
		for i := range want {
			end += sizes[r.IntN(len(sizes))]
			want[i] = posting{chunk: end - 1, freq: sizes[r.IntN(len(sizes))]}
			w.add(want[i].chunk, want[i].freq)
		}
		var got []posting
		for list := readPostings(w.out); list.left > 0; {
			got = append(got, list.nextBatch(make([]posting, 1+r.IntN(9)))...)
		}
		if !slices.Equal(got, want) {
			t.Fatalf("got %v, want %v", got, want)
		}
	}
}
