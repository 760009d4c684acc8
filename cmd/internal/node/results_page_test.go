package node_test

import (
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	"granary.dev/granary/client"
	"granary.dev/granary/cmd/internal/node"
	"granary.dev/granary/cmd/testkit/nodetest"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/testkit/testsize"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
	"granary.dev/granary/storage/qdranttest"
)

// shopEnv is a server with products, and the model of them.
type shopEnv struct {
	*testing.T
	server   *nodetest.Server
	random   *rand.Rand
	products map[string]product // by resource name
}

// shopper is a credential with what it may see.
type shopper struct {
	name    string
	clients *nodetest.Clients
	asUser  *granaryv1.EndUser
	kbs     []string
	sees    func(product) bool
}

func newShop(t *testing.T, seed uint64, edit ...func(*node.Config)) *shopEnv {
	env := &shopEnv{
		T:        t,
		server:   nodetest.Start(t, edit...),
		random:   rand.New(rand.NewPCG(seed, 7)),
		products: make(map[string]product),
	}
	ok(env.server.KBs.CreateKnowledgeBase(t.Context(),
		&granaryv1.CreateKnowledgeBaseRequest{KnowledgeBaseId: "north", KeepVersions: durationpb.New(time.Hour)}))(t)
	env.server.CreateKB(t, "south")
	return env
}

// put adds or replaces products of one knowledge base, and waits until they are searchable.
func (env *shopEnv) put(products ...product) {
	req := &granaryv1.BatchUpsertDocumentsRequest{Parent: products[0].kb}
	for _, p := range products {
		env.products[p.name()] = p
		req.Records = append(req.Records, p.record())
	}
	for _, result := range ok(env.server.Documents.BatchUpsertDocuments(env.Context(), req))(env.T).GetResults() {
		if result.GetReason() != "" {
			env.Fatal(result)
		}
	}
	awaitIdle(env.T, env.server.Clients, req.GetParent())
}

// change adds n products, or replaces them or only their metadata, and deletes another one.
func (env *shopEnv) change(kb string, n int) {
	var products []product
	for _, i := range env.random.Perm(2 * n)[:n] {
		p := randomProduct(env.random, kb, fmt.Sprint("p", i))
		if was, exists := env.products[p.name()]; exists {
			p.group = was.group // an upsert without a rule would keep the old one
			p.date = cmp.Or(p.date, was.date)
			p.chunks = oneOf(env.random, p.chunks, was.chunks)
		}
		products = append(products, p)
	}
	env.put(products...)

	deleted := products[0].name()
	ok(env.server.Documents.DeleteDocument(env.Context(), &granaryv1.DeleteDocumentRequest{Name: deleted}))(env.T)
	delete(env.products, deleted)
	awaitIdle(env.T, env.server.Clients, kb)
}

func (env *shopEnv) shoppers() []shopper {
	const tokenFilter = "metadata.brand != norvik"
	s, both := env.server, []string{"north", "south"}

	return []shopper{
		{name: "an admin", clients: s.Clients, kbs: both, sees: func(product) bool { return true }},
		{
			name:    "as_user",
			clients: s.Clients,
			asUser:  &granaryv1.EndUser{User: "bob", Groups: []string{"dealers"}},
			kbs:     both,
			sees:    func(p product) bool { return p.group != "staff" },
		},
		{
			name: "a scoped token",
			clients: mint(env.T, s.URL, s.Clients, &granaryv1.TokenScope{
				KnowledgeBases: both,
				User:           "ada",
				Groups:         []string{"staff"},
				Filter:         tokenFilter,
				CallsPerMinute: 1_000_000,
			}),
			kbs:  both,
			sees: func(p product) bool { return p.group != "dealers" && modelFilters[tokenFilter](p) },
		},
		{
			name:    "a public key",
			clients: nodetest.Dial(env.T, s.URL, unlimitedPublicKey(env.T, s.Clients, "north")),
			kbs:     both[:1],
			sees:    func(p product) bool { return p.group == "" },
		},
	}
}

// readPages returns the first page of a request, and the hits of all. It pages by offset or by token.
func (env *shopEnv) readPages(
	c *nodetest.Clients,
	req *granaryv1.SearchRequest,
) (first *granaryv1.SearchResponse, names []string) {
	req = proto.CloneOf(req)
	for byToken := env.random.IntN(2) == 0; ; {
		page := ok(c.Search.Search(env.Context(), req))(env.T)
		if first == nil {
			first = page
		}
		for _, h := range page.GetHits() {
			names = append(names, h.GetDocument())
		}

		switch {
		case page.GetNextPageToken() == "":
			return first, names
		case byToken:
			req.PageToken = page.GetNextPageToken()
		default:
			req.Offset = new(int32(len(names)))
		}
	}
}

// check compares all pages of a request with the model of some products.
func (env *shopEnv) check(who shopper, req *granaryv1.SearchRequest, products map[string]product) {
	env.Helper()
	visible := where(slices.Collect(maps.Values(products)), func(p product) bool {
		return who.sees(p) && (req.GetKnowledgeBase() == "" || req.GetKnowledgeBase() == p.kb)
	})
	matches, matching := modelMatches(visible, req)
	want := modelOrder(modelSelected(matches, req, nil), req.GetSort())

	req.AsUser = who.asUser
	first, got := env.readPages(who.clients, req)
	fail := func(what string, got, want any) {
		env.Fatalf("%s: %v\n%s: %v\nwant: %v", who.name, req, what, got, want)
	}

	if total := (&granaryv1.Total{Count: int32(len(want)), Matching: matching}); !proto.Equal(first.GetTotal(), total) {
		fail("total", first.GetTotal(), total)
	}

	// The model has no scores. The pages must still have each match once.
	if len(req.GetSort()) == 0 && req.GetQuery() != "" {
		slices.Sort(got)
		slices.Sort(want)
	}
	if !slices.Equal(got, want) {
		fail("hits", got, want)
	}

	for i, f := range req.GetFacets() {
		if got, want := describeFacet(
			first.GetFacets()[i],
		), modelFacet(
			modelSelected(matches, req, f),
			f,
		); got != want {
			fail("facet", got, want)
		}
	}
}

// checkRandom checks n random requests of each shopper.
func (env *shopEnv) checkRandom(n int) {
	for _, who := range env.shoppers() {
		for range n {
			req := randomResultsRequest(env.random)
			if req.KnowledgeBase = "north"; len(who.kbs) > 1 && env.random.IntN(3) == 0 {
				req.KnowledgeBase = ""
				req.KnowledgeBases = searchTargets(who.kbs...)
			}
			env.check(who, req, env.products)
		}
	}
}

// GRANARY_TEST_SEEDS sets the number of histories.
func TestResultsPagesEqualABruteForceModel_L7_INV17(t *testing.T) {
	t.Parallel()
	onBothVectorStores(t, testResultsPagesEqualABruteForceModel)
}

func testResultsPagesEqualABruteForceModel(t *testing.T, vectors func(*node.Config)) {
	seeds, _ := strconv.Atoi(os.Getenv("GRANARY_TEST_SEEDS"))
	for seed := range uint64(max(seeds, 1)) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			env := newShop(t, seed, vectors)
			env.change("north", 130) // more than the full ranking orders
			env.change("south", 30)

			repeated := randomResultsRequest(env.random)
			repeated.KnowledgeBase = "north"
			for range 3 {
				env.checkRandom(testsize.Of(30, 8))

				// The second call comes from the result cache, which the next change must empty.
				env.check(env.shoppers()[0], repeated, env.products)
				env.check(env.shoppers()[0], repeated, env.products)
				env.change("north", 40)
			}
		})
	}
}

func TestAResultsPageOfThePastCountsThePast_L7(t *testing.T) {
	t.Parallel()
	env := newShop(t, 1)
	env.change("north", 30)

	req := &granaryv1.SearchRequest{KnowledgeBase: "north", CountTotal: true}
	revision, past := ok(env.server.Search.Search(t.Context(), req))(t).GetRevision(), maps.Clone(env.products)

	var changed []product
	for _, name := range slices.Sorted(maps.Keys(past))[:10] {
		p := randomProduct(env.random, "north", past[name].id)
		p.group = past[name].group
		changed = append(changed, p)
	}
	env.put(append(changed, randomProduct(env.random, "north", "later"))...)

	for _, who := range env.shoppers()[:2] {
		for range 10 {
			req := randomResultsRequest(env.random)
			req.KnowledgeBase = "north"
			req.AsOfRevision = revision
			env.check(who, req, past)
		}
	}
}

func TestResultsPagesWorkWithQdrantAndAReranker_L7(t *testing.T) {
	t.Parallel()
	url, reranked := startReranker(t)
	env := newShop(t, 2, withQdrant(qdranttest.New(t, "").Addr()), func(c *node.Config) {
		c.Rerank = node.RerankConfig{Provider: "tei", URL: url, Timeout: 20 * time.Second}
	})
	env.change("north", 110)

	for _, who := range env.shoppers()[:3] {
		env.check(who, &granaryv1.SearchRequest{
			KnowledgeBase: "north",
			Query:         "item",
			PageSize:      25, // the reranked hits end within the second page
			Facets:        []*granaryv1.FacetRequest{{Field: "metadata.tags", MaxValues: 10}},
			Retrieval:     &granaryv1.RetrievalConfig{Rerank: new(true)},
		}, env.products)
	}
	if reranked.Load() == 0 {
		t.Error("no page was reranked")
	}

	// The candidates span too few groups, so Qdrant is asked again.
	grouped := ok(env.server.Search.Search(t.Context(), &granaryv1.SearchRequest{
		KnowledgeBase: "north",
		Query:         "item",
		Filter:        `metadata : "brand"`,
		Retrieval: &granaryv1.RetrievalConfig{
			Mode:            granaryv1.SearchMode_SEARCH_MODE_VECTOR.Enum(),
			Candidates:      new(int32(10)),
			GroupBy:         new("brand"),
			PopularityField: new("price"),
		},
	}))(t).GetHits()
	groups := make(map[string]bool)
	for _, h := range grouped {
		groups[h.GetGroup()] = true
	}
	if len(groups) < 2 || len(groups) != len(grouped) || grouped[0].GetParts().GetPopularity() == 0 {
		t.Errorf("one hit for each brand: %v", grouped)
	}

	// No product has these words, so the matches are the best hits.
	first, names := env.readPages(env.server.Clients, &granaryv1.SearchRequest{
		KnowledgeBase: "north",
		Query:         "something to boil water",
		Sort:          []string{"metadata.price"},
	})
	want := &granaryv1.Total{Count: 100, Estimate: true, Matching: granaryv1.Matching_MATCHING_BEST_HITS}
	if !proto.Equal(first.GetTotal(), want) {
		t.Errorf("total %v, want %v", first.GetTotal(), want)
	}
	best := where(
		slices.Collect(maps.Values(env.products)),
		func(p product) bool { return slices.Contains(names, p.name()) },
	)
	if want := modelOrder(best, []string{"metadata.price"}); len(want) != 100 || !slices.Equal(names, want) {
		t.Errorf("best hits by price: %v, want %v", names, want)
	}
}

func TestUnknownKeysAreNamedWithoutRevealingOthers_L7_INV17(t *testing.T) {
	t.Parallel()
	env := newShop(t, 3)
	add := func(kb, id string, access *granaryv1.AccessRule, metadata map[string]string) {
		ok(env.server.Documents.BatchUpsertDocuments(t.Context(), &granaryv1.BatchUpsertDocumentsRequest{
			Parent:  kb,
			Records: []*granaryv1.Record{{DocumentId: id, Text: "A kettle.", Access: access, Metadata: metadata}},
		}))(t)
		awaitIdle(t, env.server.Clients, kb)
	}
	add("north", "open", nil, map[string]string{"Colour": "red"})
	add("north", "dealers", client.Allow("group:dealers"), map[string]string{"discount": "5"})
	add("north", "norvik", nil, map[string]string{"brand": "norvik", "recall": "yes"})
	add("south", "open", nil, map[string]string{"color": "red"})

	describe := func(keys []*granaryv1.UnknownKey) (text string) {
		for _, k := range keys {
			text += k.GetKey() + ">" + k.GetSuggestion() + " "
		}
		return strings.TrimSpace(text)
	}
	const filter = `metadata.color = red OR metadata.discont = 5 OR metadata.discount = 5 OR metadata.recal = yes`

	for i, want := range []string{
		"color>Colour discont>discount recal>recall",
		"color>Colour discont>discount recal>recall",
		"color>Colour discont> discount> recal>", // and the key of the token's own filter is not named
		"color>Colour discont> discount> recal>recall",
	} {
		who := env.shoppers()[i]
		found := ok(who.clients.Search.Search(t.Context(),
			&granaryv1.SearchRequest{KnowledgeBase: "north", Query: "kettle", Filter: filter, AsUser: who.asUser}))(t)
		counted := ok(who.clients.Search.ListFacets(t.Context(),
			&granaryv1.ListFacetsRequest{KnowledgeBase: "north", Filter: filter, AsUser: who.asUser}))(t)

		if got := describe(found.GetUnknownKeys()); got != want || describe(counted.GetUnknownKeys()) != want {
			t.Errorf("%s: search %q, facets %q, want %q", who.name, got, describe(counted.GetUnknownKeys()), want)
		}
		if !strings.Contains(found.GetMessage(), `no document has the metadata key "color" (did you mean "Colour"?)`) {
			t.Errorf("%s: message %q", who.name, found.GetMessage())
		}
	}

	// A popularity field without numbers is named too, but not to a token that sees no document with it.
	const unused = "no document has a number in the popularity field"
	for _, c := range []struct {
		shopper int
		field   string
		want    bool
	}{{0, "recall", true}, {0, "discount", false}, {2, "recall", false}} {
		found := ok(env.shoppers()[c.shopper].clients.Search.Search(t.Context(), &granaryv1.SearchRequest{
			KnowledgeBase: "north",
			Query:         "kettle",
			Retrieval:     &granaryv1.RetrievalConfig{PopularityField: &c.field},
		}))(t)
		if strings.Contains(found.GetMessage(), unused) != c.want {
			t.Errorf("%+v: message %q", c, found.GetMessage())
		}
	}

	// A key is known if any of the knowledge bases has it.
	both := ok(env.server.Search.Search(t.Context(), &granaryv1.SearchRequest{
		KnowledgeBases: searchTargets("south", "north"),
		Sort:           []string{"metadata.color", "metadata.Brand"},
		Facets:         []*granaryv1.FacetRequest{{Field: "metadata.weight"}},
	}))(t)
	if got, want := describe(both.GetUnknownKeys()), "Brand>brand weight>"; got != want {
		t.Errorf("two knowledge bases: %q, want %q", got, want)
	}

	listed := ok(env.server.Documents.ListDocuments(t.Context(),
		&granaryv1.ListDocumentsRequest{Parent: "north", Filter: "metadata.recall = no", OrderBy: "metadata.color"}))(t)
	if got, want := describe(listed.GetUnknownKeys()), "color>Colour"; got != want {
		t.Errorf("a list: %q, want %q", got, want)
	}
}

func TestInvalidResultsPagesAreRejected_L7(t *testing.T) {
	t.Parallel()
	s := nodetest.Start(t)
	s.CreateKB(t, "shop")

	for fields, says := range map[string]string{
		`"query":""`:                                                        "set sort, facets or count_total",
		`"sort":["price"]`:                                                  "cannot sort by",
		`"sort":["relevance","name"]`:                                       "relevance must come last",
		`"offset":10000`:                                                    "offset",
		`"offset":5,"pageToken":"bzIw"`:                                     "cannot be combined",
		`"countTotal":true,"pageToken":"ZDE"`:                               apierror.ReasonPageTokenInvalid,
		`"facets":[{"field":"brand"}]`:                                      "cannot count by",
		`"facets":[{"field":"*"},{"field":"type"}]`:                         "must be the only facet",
		`"facets":[{"field":"type","ranges":["1"]}]`:                        "has no numbers or dates",
		`"facets":[{"field":"date","ranges":["1"]}]`:                        "not a valid bound",
		`"facets":[{"field":"date","selected":["May"]}]`:                    "expected a date",
		`"facets":[{"field":"metadata.a","ranges":["NaN"]}]`:                "not a valid bound",
		`"facets":[{"field":"metadata.a","ranges":["10","9"]}]`:             "must be below",
		`"facets":[{"field":"metadata.a","ranges":["1","2026-01-01"]}]`:     "must be below",
		`"facets":[{"field":"metadata.a","ranges":["1"],"selected":["2"]}]`: "not a range",
	} {
		body := `{"knowledgeBase":"shop",` + fields + `}`
		postOwned(t, s, "/granary.v1.SearchService/Search", "application/json", body, http.StatusBadRequest, says)
	}

	postOwned(t, s, "/granary.v1.SearchService/Search", "application/json",
		`{"knowledgeBases":[{"knowledgeBase":"shop"}],"offset":500}`, http.StatusBadRequest, "paging ends after 500")
}
