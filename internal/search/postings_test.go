package search

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"granary.dev/granary/internal/search/simd"
)

func TestTheScorerReadsThePostingsThatWereWritten_C5(t *testing.T) {
	r, term := rand.New(rand.NewPCG(7, 1)), simd.BM25{Weight: 1, Fixed: 1e6}
	// around the limits of one and two bytes
	sizes := []uint32{1, 1, 1, 2, 3, 63, 64, 65, 128, 129, 130, 8192, 8193, 16_385, 16_386}
	for range 100 {
		n := 1 + r.IntN(12)
		w, want := beginPostings(nil, n), []float32(nil)
		for range n {
			frequency := sizes[r.IntN(len(sizes))]
			want = append(want, make([]float32, sizes[r.IntN(len(sizes))]-1)...)
			w.add(uint32(len(want)), frequency)
			want = append(want, term.Score(float32(frequency), 0))
		}
		s := scorer{
			scores:  make([]float32, len(want)),
			lengths: make([]uint16, len(want)),
			maxima:  make([]uint32, len(want)/blockChunks+1),
			term:    term,
		}
		if s.add(&wordList{list: w.out}); !slices.Equal(s.scores, want) {
			t.Fatalf("the scores of the list %v differ", w.out)
		}
		for from := 0; from < len(want); from += blockChunks {
			if got, want := math.Float32frombits(
				s.maxima[from/blockChunks],
			), slices.Max(
				want[from:min(len(want), from+blockChunks)],
			); got != want {
				t.Fatalf("the block at %d has the maximum %v, want %v", from, got, want)
			}
		}
	}
}

func TestADenseTermScoresTheBlocksWithAnAllowedChunk_C5(t *testing.T) {
	const chunks = 5*blockChunks + 7
	allowed, term := bitmap{0, 1, 1 << 63, 0, 0, 2}, simd.BM25{Weight: 1, Fixed: 1, PerTerm: 1}
	s := scorer{0, make([]float32, chunks), make([]uint32, len(allowed)), make([]uint16, chunks), term}

	frequencies := make([]uint8, chunks)
	for c := range frequencies {
		frequencies[c], s.lengths[c] = uint8(1+c%5), uint16(c)
	}
	s.addDense(frequencies, allowed)

	for c, got := range s.scores {
		want := float32(0)
		if allowed[c/blockChunks] != 0 {
			want = term.Score(float32(frequencies[c]), s.lengths[c])
		}
		if got != want || math.Float32bits(got) > s.maxima[c/blockChunks] {
			t.Fatalf("chunk %d has the score %v, want %v", c, got, want)
		}
	}
}
