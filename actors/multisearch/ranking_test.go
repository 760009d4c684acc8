package multisearch_test

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// blending is the fixture's reranker, mixed with the first-stage scores like the local one.
type blending struct{ *fixture }

func (blending) Blend() (int, float64) { return 100, 0.4 }

// addSeries adds editions with and without dates to a knowledge base and to "all". Each has similar chunks.
func addSeries(f *fixture, random *rand.Rand, id string, editions ...string) {
	for _, name := range editions {
		var texts []string
		for range 1 + random.IntN(3) {
			texts = append(texts, "meal allowance"+strings.Repeat(" urgent",
				random.IntN(2))+strings.Repeat(" euros", random.IntN(3))+
				fmt.Sprintf(" w%d", random.IntN(1e6)))
		}
		added := today.AddDate(0, 0, -random.IntN(900))
		f.add(id, name, texts...).Created = added
		f.add("all", name, texts...).Created = added
	}
}

func TestDatesAndRerankingScoreAsInOneKnowledgeBase_L5(t *testing.T) {
	for seed := range uint64(20) {
		f, random := newFixture(t), rand.New(rand.NewPCG(seed, 1))
		addSeries(f, random, "a", "policy-2023", "policy-2024", "policy-final", "memo")
		addSeries(f, random, "b", "guide-draft", "guide-new", "guide-copy", "note")
		if f.searcher.Reranker = f; seed%2 == 0 {
			f.searcher.Reranker = blending{f}
		}
		search := func(ids ...string) []*v1.Hit {
			req := request("latest meal allowance", ids...)
			req.Retrieval = &v1.RetrievalConfig{TopN: new(int32(30)), RecencyWeight: new(0.3 * float64(seed%3))}
			return f.search(req).GetHits()
		}
		whole, split := search("all"), search("a", "b")
		if len(whole) < 8 || len(split) != len(whole) {
			t.Fatalf("seed %d: %d hits, want %d", seed, len(split), len(whole))
		}
		for _, want := range whole {
			got := split[slices.IndexFunc(split, func(h *v1.Hit) bool { return h.GetText() == want.GetText() })]
			if math.Abs(got.GetScore()-want.GetScore()) > 1e-4 ||
				math.Abs(got.GetParts().GetRecency()-want.GetParts().GetRecency()) > 1e-4 {
				t.Errorf("seed %d: %s has score %.4f and recency %.4f, want %.4f and %.4f", seed, want.GetDisplayName(),
					got.GetScore(), got.GetParts().GetRecency(), want.GetScore(), want.GetParts().GetRecency())
				break
			}
		}
	}
}

func TestEditionsBelongToOneKnowledgeBase_L5(t *testing.T) {
	f := newFixture(t)
	f.searcher.Reranker = f
	f.add("france", "policy-2024", "meal allowance")
	f.add("spain", "policy-2025", "meal allowance")
	req := request("latest meal allowance", "france", "spain")
	req.KnowledgeBases[1].Weight = new(0.9)
	if got := names(f.search(req)); got != "policy-2024 policy-2025" {
		t.Errorf("found %s, want the order of the weights", got)
	}
}

func TestEachKnowledgeBaseKeepsPreferLatest_L5(t *testing.T) {
	f := newFixture(t)
	f.searcher.Reranker = f
	f.add("other", "menu", "soup")
	f.add("archive", "policy-2024", "urgent meal allowance")
	f.add("archive", "policy-2025", "urgent meal allowance")
	for prefers, want := range map[bool]string{false: "policy-2024", true: "policy-2025"} {
		f.bases["archive"].settings.Retrieval.PreferLatest, f.bases["other"].settings.Retrieval.PreferLatest = &prefers, new(
			!prefers,
		)
		if got := names(f.search(request("latest meal allowance", "other", "archive"))); !strings.HasPrefix(got, want) {
			t.Errorf("prefer_latest %v: found %s, want %s first", prefers, got, want)
		}
	}
}

func TestNearDuplicatesDoNotCrowdOutOtherKnowledgeBases_L5(t *testing.T) {
	f := newFixture(t)
	f.add("logs", "log", slices.Repeat([]string{"urgent valve seal"}, 40)...)
	f.add("handbook", "guide", "replace the valve seal")
	for range 2 {
		for diversity, want := range map[float64]string{0: "log log log", 0.5: "log guide log"} {
			req := request("valve seal", "logs", "handbook")
			req.Retrieval = &v1.RetrievalConfig{TopN: new(int32(3)), Diversity: &diversity}
			if got := names(f.search(req)); got != want {
				t.Errorf("diversity %v, reranker %v: found %s, want %s",
					diversity, f.searcher.Reranker != nil, got, want)
			}
		}
		f.searcher.Reranker = f
	}
}

func TestNearDuplicatesOfEarlierPagesAreDemoted_L5(t *testing.T) {
	f := newFixture(t)
	f.add("logs", "log", slices.Repeat([]string{"valve seal"}, 5)...)
	f.add("handbook", "guide", "replace the valve seal")
	req := request("valve seal", "logs", "handbook")
	req.PageSize = 1
	for _, want := range []string{"log", "guide", "log"} {
		page := f.search(req)
		if req.PageToken = page.GetNextPageToken(); names(page) != want {
			t.Errorf("the page has %s, want %s", names(page), want)
		}
	}
}
