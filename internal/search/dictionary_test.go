package search

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/search/analysis"
)

func TestTheDictionaryWalkFindsEveryNearWord_K3(t *testing.T) {
	rng, letters := rand.New(rand.NewPCG(1, 2)), []rune("abcäя")
	word := func() string {
		w := make([]rune, 3+rng.IntN(5))
		for i := range w {
			w[i] = letters[rng.IntN(len(letters))]
		}
		return string(w)
	}
	var text strings.Builder
	for range 600 {
		text.WriteString(word() + " ")
	}
	s, err := BuildSegment([]SegmentDoc{{ID: "d", Chunks: []pipeline.Chunk{{Text: text.String()}}}})
	if err != nil {
		t.Fatal(err)
	}
	for i := range 100 {
		typed, edits, anyInitial := word(), 1+i%2, i%4 < 2
		var want []int
		for at, term := range s.terms.withPrefix(string(analysis.MarkSpelling)) {
			if analysis.EditDistance(typed, string(term)) <= edits &&
				(anyInitial || []rune(string(term))[0] == []rune(typed)[0]) {
				want = append(want, at)
			}
		}
		got := slices.Collect(s.terms.near(string(analysis.MarkSpelling), typed, edits, anyInitial, nil))
		if !slices.Equal(got, want) {
			t.Fatalf("%s within %d: terms %v, want %v", typed, edits, got, want)
		}
	}
}
