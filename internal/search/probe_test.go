package search_test

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/search"
	"granary.dev/granary/internal/search/searchtest"
	"granary.dev/granary/internal/testkit/testsize"
)

// topical is an index that is just too large to compare all vectors: two windows a chunk,
// topics one after another, and dimensions that are no multiple of anything.
func topical(t *testing.T) (x *search.Index, questions [][]float32) {
	const chunks, dims = 23_000, 101
	c := searchtest.NewCorpus(dims)
	x = grownIndex(t, chunks, func(i int) [][]float32 {
		topic := c.Centres[i*len(c.Centres)/chunks:][:1]
		return [][]float32{searchtest.Unit(c.Random, topic, dims), searchtest.Unit(c.Random, topic, dims)}
	})
	for range 40 {
		questions = append(questions, c.Vector())
	}
	return x, questions
}

func reloaded(t *testing.T, v *search.View) *search.View {
	t.Helper()
	var stored bytes.Buffer
	if _, err := v.WriteTo(&stored); err != nil {
		t.Fatal(err)
	}
	x, err := search.Load(&stored, search.Options{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(x.Close)
	return x.View()
}

// likeTheScan checks that v searches by codes, with nearly the results of an exhaustive scan.
func likeTheScan(t *testing.T, v *search.View, questions [][]float32, filter string) answers {
	t.Helper()
	plain := reloaded(t, v)
	search.DropCodes(plain)
	got := answersTo(t, v, questions, filter)
	if recall := got.recall(answersTo(t, plain, questions, filter)); !(recall >= 0.95) {
		t.Errorf("filter %q: recall@10 %.3f", filter, recall)
	}
	if p := got.results[0].Plan; p.Exact || p.Codes == 0 || !strings.HasPrefix(p.Why, fmt.Sprint(v.Stats().Vectors,
		" vectors are too many")) {
		t.Errorf("filter %q: %+v", filter, p)
	}
	return got
}

func TestN2_CodesFindWhatTheScanFinds(t *testing.T) {
	testsize.Large(t)
	x, questions := topical(t)
	v := x.View()
	all := likeTheScan(t, v, questions, "")
	t.Run("after a snapshot", func(t *testing.T) {
		if again := likeTheScan(t, reloaded(t, v), questions, ""); again.recall(all) != 1 {
			t.Error("other hits")
		}
	})
	t.Run("with a wide filter, also far from the question", func(t *testing.T) {
		likeTheScan(t, v, questions, "metadata.bucket < 30")
		likeTheScan(t, v, questions, "metadata.tenth < 3")
	})
	t.Run("exactly with a narrow one", func(t *testing.T) {
		if r := find(t, v, nearestTo(t, questions[0],
			"metadata.bucket = 7")); !r.Plan.Exact || r.Plan.Codes > 0 || len(r.Hits) != 10 {
			t.Errorf("%d hits, %+v", len(r.Hits), r.Plan)
		}
	})
	t.Run("as many as are asked for, each once", func(t *testing.T) {
		q := nearestTo(t, questions[0], "")
		q.TopN = search.MaxTopN
		if hits := slices.Compact(find(t, v, q).Hits); len(hits) != q.TopN {
			t.Errorf("%d hits", len(hits))
		}
	})
	t.Run("without the deleted, INV8", func(t *testing.T) {
		var gone []string
		for _, r := range all.results {
			gone = append(gone, r.Hits[0].DocumentID, r.Hits[1].DocumentID)
		}
		apply(t, x, search.Batch{Remove: gone})
		for _, r := range likeTheScan(t, x.View(), questions, "").results {
			if slices.ContainsFunc(r.Hits, func(h search.Hit) bool { return slices.Contains(gone, h.DocumentID) }) {
				t.Fatalf("a deleted document is among %v", ids(r.Hits))
			}
		}
	})
}

// repeated is a document of n chunks with one embedding.
func repeated(id string, n int, space pipeline.Space, windows ...[]float32) search.SegmentDoc {
	return search.SegmentDoc{
		ID:         id,
		Chunks:     make([]pipeline.Chunk, n),
		Embeddings: slices.Repeat([]pipeline.Embedding{{Space: space, Vectors: windows}}, n),
	}
}

func TestN2_CodesWorkBesideNewSegmentsAndOtherSpaces(t *testing.T) {
	testsize.Large(t)
	x, questions := topical(t)
	fresh := repeated("fresh", 1, pipeline.SpaceModel, append(slices.Repeat(questions[9:10], 17), questions[0])...)
	fresh.RescoringVectors = [][]float32{questions[0]}
	apply(t, x, search.Batch{Add: []*search.Segment{
		segment(t, fresh),
		segment(t, repeated("grams", 600, pipeline.SpaceNGrams, questions[1])),
		segment(t, repeated("crowd", 40, pipeline.SpaceModel, slices.Repeat(questions[2:3], 16)...)),
	}})
	search.WaitForMerges(x)
	first, grams := nearestTo(t, questions[0], ""), nearestTo(t, questions[3], "")
	first.RescoringVector = questions[0]
	grams.Vectors = append(grams.Vectors, pipeline.QueryVector{Space: pipeline.SpaceNGrams, Vector: questions[1]})
	for want, q := range map[string]search.Query{"fresh 0 17": first, "grams 0 0": grams, "crowd 0 0": nearestTo(t, questions[2], "")} {
		r := find(t, x.View(), q)
		got := fmt.Sprint(r.Hits[0].DocumentID, " ", r.Hits[0].Ordinal, r.Hits[0].Parts.Window)
		if p := r.Plan; got != want || p.Codes == 0 || p.VectorCandidates != search.DefaultCandidates ||
			(p.RescoringModelChunks > 0) != (q.RescoringVector != nil) {
			t.Errorf("document, chunk and window are %s, want %s: %+v", got, want, p)
		}
	}
	for _, value := range []float32{0, 1e36, 1e-42} {
		hits := find(t, x.View(), nearestTo(t, slices.Repeat([]float32{value}, len(questions[0])), "")).Hits
		if len(hits) != 10 {
			t.Errorf("a query of %v has %d hits", value, len(hits))
		}
	}
}

func TestN2_CodesFindAmongVectorsWithoutAnyOrder(t *testing.T) {
	testsize.Large(t)
	random, origin := rand.New(rand.NewPCG(8, 8)), [][]float32{make([]float32, 64)}
	var questions [][]float32
	for range 40 {
		questions = append(questions, searchtest.Unit(random, origin, 64))
	}
	x := grownIndex(t, 40_000, func(int) [][]float32 { return [][]float32{searchtest.Unit(random, origin, 64)} })
	everything := search.Reader{
		RuleOf: func(string) (*kb.AccessRule, bool) { return nil, true },
		Allows: func(*kb.AccessRule) bool { return true },
	}
	exact := answersTo(t, x.View().Restrict(new(search.AccessCache), everything), questions, "")
	if p := exact.results[0].Plan; !p.Exact || p.Codes > 0 {
		t.Errorf("INV17: a restricted search is not exact at the limit: %+v", p)
	}
	if p := find(t, x.View(), nearestTo(t, questions[0], "metadata.bucket < 24")).Plan; !p.Exact || p.Codes > 0 {
		t.Errorf("a search of 9,600 vectors is not exact: %+v", p)
	}
	if got := answersTo(t, x.View(), questions, ""); got.recall(exact) < 0.99 || got.results[0].Plan.Codes < 39_000 {
		t.Errorf("recall@10 %.3f at the limit: %+v", got.recall(exact), got.results[0].Plan)
	}
	apply(
		t,
		x,
		search.Batch{Add: []*search.Segment{segment(t, repeated("more", 1, pipeline.SpaceModel, questions[0]))}},
	)
	likeTheScan(t, x.View(), questions, "")
}
