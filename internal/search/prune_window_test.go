package search

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"testing"

	"granary.dev/granary/internal/search/analysis"
)

func TestWindowsChangeNoScoreAndNoHit_C5(t *testing.T) {
	r := rand.New(rand.NewPCG(3, 1))
	v := skewedViewOf(t, r, minDenseChunks/10+12, 3, 90)

	best := func(w *wordScores, allowed []bitmap, limit int) []scoredChunk {
		found, err := w.best(t.Context(), allowed, limit)
		if err != nil {
			t.Fatal(err)
		}
		slices.SortFunc(found, func(a, b scoredChunk) int { return cmp.Compare(a.chunk, b.chunk) })
		return found
	}

	for i := range 120 {
		question := skewedText(r, 1+r.IntN(6))
		terms := scopeOf(v).lookUp(analysis.AnalyzeQuery(question, nil))
		whole, windowed := scopeOf(v).scoreWords(terms, 7.3), scopeOf(v).scoreWords(terms, 7.3)
		windowed.windowChunks = blockChunks * (1 + r.IntN(20))
		if err := whole.readAll(t.Context()); err != nil {
			t.Fatal(err)
		}

		allowed := make([]bitmap, len(v.segs))
		if i%3 > 0 {
			allowed = randomRanges(r, v)
		}
		if i%3 == 2 {
			windowed.restrictTo(allowed)
		}

		// The last limit takes every match, so no posting at the edge of a window may be lost.
		for _, limit := range []int{1 + r.IntN(12), v.chunks} {
			if got, want := best(windowed, allowed, limit), best(whole, allowed, limit); !slices.Equal(got, want) {
				t.Fatalf("%q in windows of %d: %v, want %v", question, windowed.windowChunks, got, want)
			}
		}
	}
}

// randomRanges allows about a third of the chunks.
func randomRanges(r *rand.Rand, v *View) []bitmap {
	allowed := v.noChunks()
	for i, s := range v.segs {
		chunks := uint32(s.seg.Chunks())
		for from := r.Uint32N(50); from < chunks; from += r.Uint32N(300) {
			allowed[i].setRange(from, min(chunks, from+r.Uint32N(100)))
		}
	}
	return allowed
}
