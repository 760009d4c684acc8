package search_test

import (
	"fmt"
	"slices"
	"testing"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/search"
)

// many is a document of n chunks that are nearly equal.
func many(id, text string, n int, vector ...float32) search.SegmentDoc {
	d := in("en", id, text, vector...)
	for len(d.Chunks) < n {
		c := d.Chunks[0]
		c.Text = fmt.Sprintf("%s %d", text, len(d.Chunks))
		d.Chunks, d.Embeddings = append(d.Chunks, c), append(d.Embeddings, d.Embeddings[0])
	}
	return d
}

func documentsOf(hits []search.Hit) []string {
	var out []string
	for _, h := range hits {
		if !slices.Contains(out, h.DocumentID) {
			out = append(out, h.DocumentID)
		}
	}
	return out
}

// C5: near-duplicate passages of one document do not fill the top results, however many there are, and
// documents keep their order.
func TestOneDocumentDoesNotFillTheFirstPlaces_C5(t *testing.T) {
	v := indexOf(t, many("long", "the wheat silo",
		300, 1, 0), in("en", "other", "a wheat silo that is somewhat longer", .9, .4),
		in("en", "third", "wheat is kept in this place and in some other ones", .8, .6), in("en", "none", "oats", 0, 1))
	for _, mode := range []search.Mode{search.ModeKeyword, search.ModeVector, search.ModeHybrid} {
		q := search.Query{
			Text:    "wheat silo",
			Mode:    mode,
			TopN:    5,
			Vectors: []pipeline.QueryVector{{Vector: []float32{1, 0}}},
		}
		if got := documentsOf(find(t, v, q).Hits); len(got) != 1 {
			t.Errorf("mode %d without diversity: %v", mode, got)
		}
		q.Diversity = 0.5
		if got := documentsOf(find(t, v, q).Hits); len(got) < 3 ||
			!slices.Equal(got[:3], []string{"long", "other", "third"}) {
			t.Errorf("mode %d: %v", mode, got)
		}
		five := ids(find(t, v, q).Hits)
		if q.TopN = 50; !slices.Equal(ids(find(t, v, q).Hits)[:5], five) {
			t.Errorf("mode %d: a longer answer begins otherwise", mode)
		}
	}
}

// C5: distinct passages of one document keep their ranks.
func TestDifferentPassagesOfADocumentStayTogether_C5(t *testing.T) {
	d := in("en", "long", "the wheat", .9, .436)
	other := in("en", "long", "the wheat", .9, -.436)
	d.Chunks, d.Embeddings = append(d.Chunks, other.Chunks...), append(d.Embeddings, other.Embeddings...)
	v := indexOf(t, d, in("en", "short", "the wheat", .8, .6))
	q := search.Query{
		Mode:      search.ModeVector,
		Diversity: 0.5,
		Vectors:   []pipeline.QueryVector{{Vector: []float32{1, 0}}},
	}
	if got := ids(find(t, v, q).Hits); !slices.Equal(got, []string{"long/0", "long/1", "short/0"}) {
		t.Errorf("got %v", got)
	}
}

func TestPassagesOnTheSameSubjectAreNoDuplicates_N7(t *testing.T) {
	d := in("en", "long", "the wheat", .95, .312)
	other := in("en", "long", "the wheat", .95, -.312) // at a cosine of 0.8
	d.Chunks = append(d.Chunks, other.Chunks...)
	d.Embeddings = append(d.Embeddings, other.Embeddings...)
	v := indexOf(t, d, in("en", "short", "the wheat", .8, .6))

	q := search.Query{Mode: search.ModeVector, Diversity: 0.5, Vectors: []pipeline.QueryVector{queryVector(1, 0)}}
	if got := ids(find(t, v, q).Hits); !slices.Equal(got, []string{"long/0", "long/1", "short/0"}) {
		t.Errorf("got %v", got)
	}
}

func TestAKeywordSearchAllowsForTheHighCosinesOfALocalModel_N7(t *testing.T) {
	for second, want := range map[[2]float32]string{{.95, .312}: "long/1", {1, 0}: "short/0"} {
		d := doc("long", 1, "the wheat", "the wheat")
		for _, vector := range [][]float32{{1, 0}, second[:]} {
			embedding := pipeline.Embedding{Space: pipeline.SpaceLocal, Vectors: [][]float32{vector}}
			d.Embeddings = append(d.Embeddings, embedding)
		}
		v := indexOf(t, d, doc("short", 1, "the wheat too"))

		if got := ids(find(t, v, topTen("wheat")).Hits); got[1] != want {
			t.Errorf("with a second vector of %v found %v, want %s second", second, got, want)
		}
	}
}
