package retrieval_test

import (
	"math"
	"slices"
	"strings"
	"testing"

	"granary.dev/granary/actors/models"
	"granary.dev/granary/internal/pipeline"
)

type interimEmbedder struct{ *fixture }

func (interimEmbedder) Model() string { return "interim" }

// New editions have interim vectors at first, which may score far lower than the local model's for the same text.
func TestLatestEditionIsFirstDuringBackgroundEmbedding_L5_N4(t *testing.T) {
	f := newFixture(t)
	f.config.Models.Default.Interim = &models.Model{Embedder: interimEmbedder{new(fixture)}}
	put := func(id, model string, cosine float64) {
		f.put(id, 1, "The recipe of "+id, []float32{float32(math.Sqrt(1 - cosine*cosine)), float32(cosine)})
		stored := f.index.Docs.Load(id)
		live := stored.Live
		live.Model, live.Embedded = model, true
	}
	// 2025 and 2026 have other content: each scores far below an edition of its own model.
	put("cake-2024", "interim", 0.4)
	put("cake-2026", "interim", 0.2)
	f.space = pipeline.SpaceLocal
	put("cake-2023", "test", 0.9)
	put("cake-2025", "test", 0.3)

	out, err := f.trySearch("latest recipe", semantic)
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, h := range out.GetHits() {
		if year, ok := strings.CutPrefix(h.GetDisplayName(), "cake-"); ok {
			got = append(got, year)
		}
	}
	if want := []string{"2024", "2023", "2025", "2026"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
