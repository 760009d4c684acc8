package search_test

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"testing"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/search"
	"granary.dev/granary/internal/search/filter"
)

// Decay skips candidates, and must still give the hits of a booster that sees all of them.
func TestDecayRanksLikeABoosterWithTheSameFactors(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	words := []string{"barley", "wheat", "oats", "silo", "mill", "river", "flour", "barge"}
	text := func(n int) (s string) {
		for range n {
			s += words[random.IntN(len(words))] + " "
		}
		return s
	}
	vector := func() []float32 { return []float32{random.Float32(), random.Float32(), random.Float32()} }

	var docs []search.SegmentDoc
	factors := make(map[string]float64)
	for i := range 400 {
		d := in("en", fmt.Sprint("d", i), text(3+random.IntN(9)), vector()...)
		for range random.IntN(3) {
			more := in("en", d.ID, text(3+random.IntN(9)), vector()...)
			d.Chunks = append(d.Chunks, more.Chunks...)
			d.Embeddings = append(d.Embeddings, more.Embeddings...)
		}
		docs = append(docs, d)
		factors[d.ID] = 0.5 + random.Float64()/2
	}
	view := indexOf(t, docs...)

	seen, asked := 0, 0
	for range 100 {
		q := search.Query{
			Text:           text(2),
			Vectors:        []pipeline.QueryVector{queryVector(vector()...)},
			Mode:           search.Mode(1 + random.IntN(3)),
			Fusion:         search.Fusion(1 + random.IntN(2)),
			TopN:           1 + random.IntN(20),
			Candidates:     300,
			Diversity:      float64(random.IntN(3)) / 2,
			MaxPerDocument: random.IntN(3),
		}
		boosted, decayed := q, q
		boosted.Boost = func(best map[string]float64) map[string]float64 {
			seen += len(best)
			return factors
		}
		decayed.Decay = func(d *filter.Document) float64 {
			asked++
			return factors[d.ID]
		}

		want, err := view.Search(t.Context(), boosted)
		if err != nil {
			t.Fatal(err)
		}
		got, err := view.Search(t.Context(), decayed)
		if err != nil {
			t.Fatal(err)
		}
		if len(want.Hits) == 0 || !reflect.DeepEqual(got.Hits, want.Hits) || got.LowConfidence != want.LowConfidence {
			t.Fatalf("%+v:\ngot  %+v\nwant %+v", q, got.Hits, want.Hits)
		}
	}
	if asked >= seen {
		t.Errorf("Decay was asked about %d documents, and the booster about %d", asked, seen)
	}
}
