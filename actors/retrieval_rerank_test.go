package actors_test

import (
	"context"
	"errors"
	"math"
	"strings"
	"testing"

	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// fakeReranker ranks texts with one phrase first, or fails while away is set.
type fakeReranker struct {
	likes string
	away  bool
	asked int
}

func (j *fakeReranker) Scores(_ context.Context, _ string, texts []string) ([]float64, error) {
	j.asked++
	if j.away {
		return nil, errors.New("nobody is there")
	}
	out := make([]float64, len(texts))
	for i, t := range texts {
		out[i] = 0.1
		if strings.Contains(t, j.likes) {
			out[i] = 0.9
		}
	}
	return out, nil
}

// E4: a reranker orders the hits, and can promote candidates from below the cutoff. While it is
// unavailable, searches use the fusion order and report that.
func TestRerankerOrdersHitsUnlessUnavailable_E4(t *testing.T) {
	t.Parallel()
	j := &fakeReranker{likes: "number 17 "}
	withEnv(t, envOptions{reranker: j, cached: true}, func(t *testing.T, env *testEnv) {
		c := env.createKB("notes")
		c.mustAdd("doc", page("alpha", 30))
		c.ready("doc")
		search := func() *granaryv1.SearchResponse {
			t.Helper()
			m := searchCall("alpha paragraph", 0)
			m.GetSearch().Retrieval.TopN = ptr[int32](3)
			r, err := c.call(m)
			if err != nil || len(r.GetSearch().GetHits()) != 3 {
				t.Fatalf("%v, %v", r, err)
			}
			return r.GetSearch()
		}
		j.away = true
		for range 2 { // a fallback result is not cached
			r := search()
			if h := r.GetHits()[0]; r.GetFallbackUsed() != "fusion_order" || r.GetMessage() == "" ||
				h.GetScore() == 0.9 {
				t.Errorf("while it is away: %q, %q, %v", r.GetFallbackUsed(), r.GetMessage(), h.GetScore())
			}
		}
		j.away = false
		r := search()
		if h := r.GetHits()[0]; r.GetFallbackUsed() != "" || h.GetScore() != 0.9 ||
			!strings.Contains(h.GetText(), j.likes) ||
			r.GetHits()[1].GetScore() != 0.1 {
			t.Errorf("%q, first is %v", r.GetFallbackUsed(), h)
		}
		m := searchCall("alpha paragraph", 0)
		m.GetSearch().Retrieval.Rerank = ptr(false)
		if r, err := c.call(m); err != nil || r.GetSearch().GetHits()[0].GetScore() == 0.9 ||
			r.GetSearch().GetFallbackUsed() != "" {
			t.Errorf("without it: %v, %v", r, err)
		}
		if asked := j.asked; search().GetHits()[0].GetScore() != 0.9 || j.asked != asked {
			t.Error("the same search asked again")
		}
		if use := env.grains.Rerankings(10); len(use) != 1 || use[0].KnowledgeBase != "notes" ||
			use[0].Searches != 1 || use[0].Changed != 1 {
			t.Errorf("what it brought: %+v", use)
		}
	})
}

// blendingReranker reranks two hits with a weight of 0.25, and prefers the second.
type blendingReranker struct{}

func (blendingReranker) Blend() (int, float64) { return 2, 0.25 }

func (blendingReranker) Scores(_ context.Context, _ string, texts []string) ([]float64, error) {
	if len(texts) != 2 {
		return nil, errors.New("asked for more than its depth")
	}
	return []float64{0, 1}, nil
}

func TestALocalRerankerIsBlendedWithTheFirstStage_N4(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{reranker: blendingReranker{}}, func(t *testing.T, env *testEnv) {
		c := env.createKB("notes")
		c.mustAdd("doc", page("alpha", 30))
		c.ready("doc")
		search := func(rerank bool, n int32) []*granaryv1.Hit {
			t.Helper()
			m := searchCall("alpha paragraph", 0)
			m.GetSearch().Retrieval.TopN = &n
			m.GetSearch().Retrieval.Rerank = &rerank
			m.GetSearch().Retrieval.Diversity = ptr(0.0)
			r, err := c.call(m)
			if err != nil || len(r.GetSearch().GetHits()) != int(n) || r.GetSearch().GetFallbackUsed() != "" {
				t.Fatalf("%v, %v", r, err)
			}
			return r.GetSearch().GetHits()
		}
		plain, blended := search(false, 4), search(true, 4)
		for i, from := range []int{1, 0, 2, 3} {
			want := 0.75*plain[from].GetScore() + []float64{0.25, 0, 0, 0}[i]
			if blended[i].GetText() != plain[from].GetText() || math.Abs(blended[i].GetScore()-want) > 1e-9 {
				t.Errorf("hit %d has the score %v, want hit %d with %v", i, blended[i].GetScore(), from, want)
			}
		}
		if got := search(true, 1)[0]; got.GetText() != plain[1].GetText() {
			t.Errorf("a search for one hit does not rerank two: %v", got)
		}
	})
}
