package multisearch_test

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"unicode/utf8"

	v1 "granary.dev/granary/proto/gen/granary/v1"
)

var seeds = flag.Uint64("seeds", 3, "number of random corpora to search")

// vocabularies have words for each kind of query expansion, by language.
var vocabularies = [][2]string{
	{
		"en",
		"SLA SLAs ssds API latest urgent linked links 16GB 16 GB FY2022 v1.2.3 QX-7130 e-mail camelCase C++ the plan A pto leave libraries farmer's",
	},
	{"de", "Kündigungsfrist Frist Urlaubsantrag Urlaub Antrag Müller Mueller Straße neueste der 2024-01-03"},
	{"fr", "école ecole l'été œuvre cœur dernière version"},
	{"hi", "किताब किताबें लड़कियों मेज़"},
	{"ru", "поставка поставки ёлка Договор"},
	{"tr", "İstanbul ıslak kitapları"},
	{"zh", "粮 粮食仓库 最新 🍎 ｆｕｌｌ"},
	{"", "unknown 42 x"},
}

func pick[T any](r *rand.Rand, among ...T) T { return among[r.IntN(len(among))] }

func randomText(r *rand.Rand, vocabulary string, words int) string {
	var b strings.Builder
	for range words {
		word := []rune(pick(r, strings.Fields(vocabulary)...))
		if at := r.IntN(6 * len(word)); at > 0 && at < len(word) { // a typo
			word[at-1], word[at] = word[at], word[at-1]
		}
		b.WriteString(string(word) + pick(r, " ", " ", " ", " ", " ", ". ", "\n", "-", "", ` "`, `" `))
	}
	return b.String()
}

func randomRequest(r *rand.Rand) *v1.SearchRequest {
	query := randomText(
		r,
		pick(r, vocabularies...)[1],
		pick(r, 1, 1, 2, 4, 30),
	) + randomText(
		r,
		vocabularies[0][1],
		r.IntN(2),
	)
	req := request(query, strings.Fields(pick(r, "a", "a b", "c b a"))...)
	req.Filter, req.Language = pick(r, "", "", `language != "en"`, `document = "none"`), pick(r, "", "", "de", "fi")
	req.PageSize, req.Neighbours, req.Explain = pick[int32](r, 0, 0, 7), r.Int32N(2), r.IntN(4) == 0
	req.Retrieval = &v1.RetrievalConfig{
		Mode:           new(v1.SearchMode(1 + r.IntN(3))),
		Rerank:         new(r.IntN(2) == 0),
		Diversity:      new(pick(r, 0, 0.5, 1)),
		MaxPerDocument: new(r.Int32N(3)),
		RecencyWeight:  new(pick(r, 0, 0, 0.5, 1)),
		KeywordWeight:  pick(r, nil, nil, new(0.0), new(1.0)),
		Synonyms:       pick(r, nil, new("pto, plan leave, Urlaub; sla => 粮食")),
		TypoTolerance:  new(r.IntN(4) > 0),
	}
	req.KnowledgeBases[0].Weight = pick(r, nil, new(0.3))
	return req
}

// Each feature has tests of its own. This one finds what breaks only when several meet.
func TestRandomCombinationsOfFeaturesGiveValidHits_L5(t *testing.T) {
	for seed := range *seeds {
		f, r, found := newFixture(t), rand.New(rand.NewPCG(seed, 7)), 0
		if f.searcher.Reranker = f; seed%2 == 0 {
			f.searcher.Reranker = blending{f}
		}
		for i := range 18 {
			v := pick(r, vocabularies...)
			f.language = v[0]
			f.add(
				"abc"[i%3:][:1],
				fmt.Sprint("policy-", 2005+i),
				randomText(r, v[1], 1+r.IntN(12)),
				randomText(r, v[1], 5),
			)
		}
		for range 60 {
			req, seen := randomRequest(r), make(map[string]bool)
			for more := true; more; more = req.GetPageToken() != "" {
				page := f.search(req)
				for _, h := range page.GetHits() {
					key := fmt.Sprint(h.GetDocument(), " ", h.GetChunk())
					if seen[key] || !isValidHit(h) {
						t.Fatalf("seed %d: %v returned a repeated or invalid hit: %v", seed, req, h)
					}
					seen[key] = true
				}
				req.PageToken = page.GetNextPageToken()
			}
			found += len(seen)
		}
		if found == 0 {
			t.Errorf("seed %d: no search had a hit", seed)
		}
	}
}

func isValidHit(h *v1.Hit) bool {
	for _, r := range h.GetHighlights() {
		if !utf8.ValidString(h.GetText()[r.GetStart():r.GetEnd()]) {
			return false
		}
	}
	return h.GetScore() >= 0 && h.GetScore() <= 1+1e-9 && utf8.ValidString(h.GetSnippetHtml())
}
