package multisearch_test

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"granary.dev/granary/internal/domain/apierror"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

var topics = [][]string{
	strings.Fields("pump valve seal tank filter pipe water pressure"),
	strings.Fields("dough flour oven yeast crust water salt filter"),
	strings.Fields("invoice refund budget salary pressure tax audit seal"),
	strings.Fields("router cable packet firewall filter pipe latency audit"),
}

func sentence(r *rand.Rand, topic, words int) string {
	out := make([]string, words)
	for i := range out {
		out[i] = topics[topic][r.IntN(len(topics[topic]))]
	}
	return strings.Join(out, " ")
}

func TestDocumentsSplitByTopicScoreAsInOneKnowledgeBase_L5(t *testing.T) {
	f, r := newFixture(t), rand.New(rand.NewPCG(1, 2))
	for topic, size := range []int{40, 12, 5, 2} {
		for i := range size {
			name, text := fmt.Sprint("d", topic, "x", i), sentence(r, topic, 3+r.IntN(6+8*topic))
			f.add("all", name, text)
			f.add(fmt.Sprint("part", topic), name, text)
		}
	}
	for i := range 12 {
		query := sentence(r, i%4, 2) + " " + sentence(r, r.IntN(4), 1)
		whole, split := request(query, "all"), request(query, "part0", "part1", "part2", "part3")
		whole.Retrieval.Mode = []v1.SearchMode{v1.SearchMode_SEARCH_MODE_HYBRID, v1.SearchMode_SEARCH_MODE_KEYWORD, v1.SearchMode_SEARCH_MODE_HYBRID}[i%3].Enum()
		split.Retrieval.Mode = whole.Retrieval.Mode
		want, got := f.search(whole), f.search(split)
		if len(want.GetHits()) == 0 ||
			!slices.EqualFunc(
				want.GetHits(),
				got.GetHits(),
				func(a, b *v1.Hit) bool { return math.Abs(a.GetScore()-b.GetScore()) < 1e-5 },
			) {
			t.Errorf("%q finds %s, and in one knowledge base %s", query, names(got), names(want))
		}
	}
}

func twoBases(t *testing.T) *fixture {
	f := newFixture(t)
	f.add("handbook", "guide", "replace the valve seal")
	f.add("handbook", "zorblat", "the zorblat machine")
	f.add("tickets", "ticket", "urgent seal leaks at the valve of the old tank")
	f.add("tickets", "zorblet", "the zorblet report")
	return f
}

func TestTheQueryIsEmbeddedOnceAndRerankedOnce_L5(t *testing.T) {
	f := twoBases(t)
	f.searcher.Reranker = f
	if got := names(f.search(request("valve seal", "handbook", "tickets"))); !strings.HasPrefix(got,
		"ticket guide") || f.embeds.Load() != 1 || f.reranks.Load() != 1 {
		t.Errorf("found %s with %d embeddings and %d rerankings", got, f.embeds.Load(), f.reranks.Load())
	}
	f.bases["tickets"].settings.Retrieval.Rerank = new(false)
	if f.search(request("valve seal", "handbook", "tickets")); f.reranks.Load() != 1 {
		t.Error("the texts of a knowledge base that forbids reranking went to the reranker")
	}
}

func TestWeightsChangeTheOrderWithAndWithoutAReranker_L5(t *testing.T) {
	f := twoBases(t)
	for light, want := range []string{"ticket", "guide"} {
		req := request("valve seal", "handbook", "tickets")
		req.KnowledgeBases[1-light].Weight = new(4.0)
		req.Retrieval.TopN = new(int32(1))
		if got := names(f.search(req)); got != want {
			t.Errorf("found %s, want %s", got, want)
		}
		f.searcher.Reranker = f // it prefers the ticket
	}
}

func TestAKnowledgeBaseThatFailsIsNamed_L5(t *testing.T) {
	f := twoBases(t)
	for _, f.upgraded = range []bool{true, false} {
		got := f.search(request("valve seal", "gone", "handbook", "tickets"))
		if o := got.GetKnowledgeBases(); !strings.HasPrefix(names(got),
			"guide ticket") || !strings.Contains(got.GetMessage(), "knowledgeBases/gone") ||
			o[0].GetErrorReason() != apierror.ReasonKnowledgeBaseNotFound || o[1].GetRevision() != 2 {
			t.Errorf("got %v", got)
		}
		if _, err := f.try(request("valve", "gone", "lost")); !apierror.Is(err, apierror.ReasonKnowledgeBaseNotFound) {
			t.Errorf("all failed, and the error is %v", err)
		}
	}
}

func TestTyposAndPhrasesAreJudgedAcrossKnowledgeBases_L5(t *testing.T) {
	f := twoBases(t)
	for query, corrected := range map[string]string{"zorblat machine": "", "zorblet report": "", "the macihne": "the machine"} {
		if got := f.search(request(query, "handbook", "tickets")).GetCorrectedQuery(); got != corrected {
			t.Errorf("%q became %q", query, got)
		}
	}
	if got := f.search(request(`"valve seal" tank`,
		"handbook", "tickets")); names(got) != "guide" || got.GetMessage() != "" {
		t.Errorf("the phrase found %s: %s", names(got), got.GetMessage())
	}
}

// pages returns the hits of all pages, and calls between after each.
func (f *fixture) pages(req *v1.SearchRequest, between func()) (hits []string, last *v1.SearchResponse) {
	for {
		last = f.search(req)
		for _, h := range last.GetHits() {
			hits = append(hits, fmt.Sprint(h.GetDocument(), "#", h.GetChunk()))
		}
		if req.PageToken = last.GetNextPageToken(); req.PageToken == "" {
			return hits, last
		}
		between()
	}
}

func TestPagesNeitherRepeatNorSkipWhileDocumentsAreAdded_L5(t *testing.T) {
	for _, ids := range [][]string{{"a"}, {"a", "b"}} {
		for _, perDocument := range []int32{0, 2} {
			f, r := newFixture(t), rand.New(rand.NewPCG(3, 4))
			added := 0
			add := func() {
				added++
				f.add(
					ids[added%len(ids)],
					fmt.Sprint("d", added),
					"pump "+sentence(r, 0, 5),
					"valve "+sentence(r, 0, 9),
					"pump valve "+sentence(r, added%4, 3),
				)
			}
			for range 15 {
				add()
			}
			req := request("pump valve", ids...)
			req.PageSize, req.Retrieval.MaxPerDocument = 7, &perDocument
			hits, _ := f.pages(req, func() { add(); add() })
			want := map[int32]int{0: 45, 2: 30}[perDocument]
			if slices.Sort(hits); len(hits) != want || len(slices.Compact(hits)) != want {
				t.Errorf("%v, %d per document: want %d different hits, got %q", ids, perDocument, want, hits)
			}
		}
	}
}

func TestPagingEndsAtItsLimitAndRefusesOtherTokens_L5(t *testing.T) {
	f := newFixture(t)
	f.add("a", "long", slices.Repeat([]string{"pump"}, 510)...)
	req := request("pump", "a")
	req.PageSize, req.Retrieval.Mode, req.Retrieval.Diversity = 100, v1.SearchMode_SEARCH_MODE_KEYWORD.Enum(), new(0.0)
	token := ""
	if hits, last := f.pages(
		req,
		func() { token = req.GetPageToken() },
	); len(hits) != 500 || !strings.Contains(last.GetMessage(), "500 hits") ||
		len(token) > 8192 {
		t.Errorf("%d hits, message %q, a token of %d bytes", len(hits), last.GetMessage(), len(token))
	}
	for query, token := range map[string]string{"valve": token, "pump": "!" + token} {
		req.Query, req.PageToken = query, token
		if _, err := f.try(req); !apierror.Is(err, apierror.ReasonPageTokenInvalid) {
			t.Errorf("%s: got %v", query, err)
		}
	}
}

func TestLongDocumentsDoNotCrowdOutOthersUnderALimit_L5(t *testing.T) {
	f := newFixture(t)
	for i := range 5 {
		f.add("a", fmt.Sprint("long", i), slices.Repeat([]string{"pump valve" + strings.Repeat(" water", i)}, 30)...)
	}
	f.add("a", "short", "pump"+strings.Repeat(" water", 9))
	for _, mode := range []v1.SearchMode{v1.SearchMode_SEARCH_MODE_HYBRID, v1.SearchMode_SEARCH_MODE_KEYWORD, v1.SearchMode_SEARCH_MODE_VECTOR} {
		req := request("pump valve", "a")
		req.Retrieval = &v1.RetrievalConfig{Mode: &mode, MaxPerDocument: new(int32(1)), Candidates: new(int32(10))}
		if got := names(f.search(req)); got != "long0 long1 long2 long3 long4 short" {
			t.Errorf("%v found %s", mode, got)
		}
	}
}

func TestDatesRankHitsWithAndWithoutAReranker_L5(t *testing.T) {
	f := newFixture(t)
	f.add("other", "menu", "soup")
	for year := 2010; year <= 2025; year++ {
		f.add("a", fmt.Sprint("policy-", year), "meal allowance"+strings.Repeat(" euros", year%2))
	}
	f.add("a", "memo", "meal allowance euros").Metadata = map[string]string{"issued": "2026-06-01"}
	f.add("a", "note", "meal allowance euros").Date = today.AddDate(-1, 0, 0)
	for range 2 {
		for _, ids := range [][]string{{"a"}, {"a", "other"}} {
			first := func(query string, settings *v1.RetrievalConfig) *v1.Hit {
				req := request(query, ids...)
				req.Retrieval = settings
				return f.search(req).GetHits()[0]
			}
			if h := first("latest meal allowance",
				nil); h.GetDisplayName() != "policy-2025" || h.GetDocumentTime().AsTime().Year() != 2025 {
				t.Errorf("the latest is %v", h)
			}
			if h := first(
				"latest meal allowance",
				&v1.RetrievalConfig{PreferLatest: new(false)},
			); h.GetDisplayName() != "policy-2010" ||
				h.GetParts().Recency != nil {
				t.Errorf("without dates the first is %v", h)
			}
			if h := first("meal allowance",
				&v1.RetrievalConfig{RecencyWeight: new(0.8), DateKey: new("issued")}); h.GetDisplayName() != "memo" ||
				math.Abs(h.GetParts().GetRecency()-1) > 1e-9 || !h.GetDocumentTime().AsTime().Equal(today) {
				t.Errorf("with the boost the first is %v", h)
			}
		}
		f.searcher.Reranker = f
	}
}
