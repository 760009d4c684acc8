package retrieval_test

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"granary.dev/granary/actors/models"
	"granary.dev/granary/actors/retrieval"
	"granary.dev/granary/internal/cache"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/settings"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/domain/tenant"
	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/embed"
	"granary.dev/granary/internal/search"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

const (
	hybrid   = granaryv1.SearchMode_SEARCH_MODE_HYBRID
	semantic = granaryv1.SearchMode_SEARCH_MODE_VECTOR
	keyword  = granaryv1.SearchMode_SEARCH_MODE_KEYWORD
)

// The fake embedder has one dimension for each topic.
var (
	plumbing = []float32{1, 0}
	baking   = []float32{0, 1}
)

// fixture is a knowledge base without a node: a real index of one-chunk documents, and fakes for
// the chunk store, the embedder and the rate limiter.
type fixture struct {
	t       *testing.T
	config  retrieval.Config
	index   *retrieval.Index
	engine  *search.Index
	results *cache.Group
	chunks  map[storeapi.ChunkRef]storeapi.Chunk

	onRead   func()         // runs once, while a search reads its texts
	space    pipeline.Space // of the vectors of put and Query
	embedErr error
	embeds   int
	embedded string          // the last query that was embedded
	settings settings.Config // of the knowledge base
	fields   []string        // of the request
	allowed  int             // vector operations left, if config.Meters is the fixture
}

func newFixture(t *testing.T) *fixture {
	t.Helper()
	f := &fixture{
		t:      t,
		index:  &retrieval.Index{Model: "test", Docs: new(retrieval.Documents)},
		engine: search.New(search.Options{}),
		chunks: make(map[storeapi.ChunkRef]storeapi.Chunk),
	}
	t.Cleanup(f.engine.Close)
	f.config = retrieval.Config{Chunks: f, Models: &models.Set{Default: &models.Model{Embedder: f}},
		Logger: slog.New(slog.DiscardHandler), Now: time.Now}
	f.put("valve", 1, "Close the valve before you replace the valve seal.", plumbing)
	f.put("pump", 1, "The pump moves water from the tank through a filter and a valve into the house.", plumbing)
	f.put("bread", 1, "Knead the dough and let it rise overnight.", baking)
	return f
}

// put commits a version of a document and indexes it.
func (f *fixture) put(id string, version int64, text string, vector []float32) {
	f.t.Helper()
	attempt := f.commit(id, version)
	f.chunks[storeapi.ChunkRef{Attempt: attempt}] = storeapi.Chunk{Text: text, End: len(text), Language: "en"}
	segment, err := search.BuildSegment([]search.SegmentDoc{{ID: id, Version: version, Attempt: attempt, Language: "en",
		Chunks:     []pipeline.Chunk{{Text: text, End: len(text), Language: "en"}},
		Embeddings: []pipeline.Embedding{{Space: f.space, Vectors: [][]float32{vector}}}}})
	if err == nil {
		err = f.engine.Apply(search.Batch{Revision: f.engine.View().Revision() + 1, Add: []*search.Segment{segment}})
	}
	if err != nil {
		f.t.Fatal(err)
	}
}

// commit makes a version the live one, without updating the index.
func (f *fixture) commit(id string, version int64) (attempt string) {
	attempt = id + "-" + strconv.FormatInt(version, 10)
	store(f.index.Docs, id, &kb.Document{
		ID:   id,
		Name: id,
		Live: &kb.Live{Version: version, Attempt: attempt, Chunks: 1},
	})
	return attempt
}

func (f *fixture) trySearch(query string, mode granaryv1.SearchMode) (*granaryv1.SearchResponse, error) {
	request, err := retrieval.Parse(&granaryv1.SearchRequest{Query: query, Fields: f.fields,
		Retrieval: &granaryv1.RetrievalConfig{Mode: &mode, Rerank: proto.Bool(true)}})
	if err != nil {
		return nil, err
	}
	target := retrieval.Target{
		KB:      "docs",
		Scope:   storeapi.Scope{Tenant: "acme", UID: "u1"},
		Index:   f.index,
		Engine:  f.engine,
		Config:  settings.Resolve(settings.BuiltIn("test"), settings.Config{}, f.settings, request.Override),
		Results: f.results,
	}
	return retrieval.NewSearcher(f.config).NewQuery(request, target).Run(f.t.Context())
}

// expect searches, and checks which documents are found and in which order.
func (f *fixture) expect(query string, mode granaryv1.SearchMode, want ...string) *granaryv1.SearchResponse {
	f.t.Helper()
	out, err := f.trySearch(query, mode)
	if err != nil {
		f.t.Fatalf("search %q: %v", query, err)
	}
	var got []string
	for _, h := range out.GetHits() {
		got = append(got, h.GetDisplayName())
	}
	if !slices.Equal(got, want) {
		f.t.Fatalf("search %q found %q, want %q", query, got, want)
	}
	return out
}

func (f *fixture) enableResultCache() {
	f.t.Helper()
	c, err := cache.New(cache.Config{MaxBytes: 1 << 24, TTL: time.Hour})
	if err != nil {
		f.t.Fatal(err)
	}
	f.t.Cleanup(c.Close)
	f.results = c.Group(cache.Answers, "acme", "docs")
}

func (f *fixture) ChunksByRef(
	_ context.Context,
	_ storeapi.Scope,
	refs []storeapi.ChunkRef,
) (map[storeapi.ChunkRef]storeapi.Chunk, error) {
	out := make(map[storeapi.ChunkRef]storeapi.Chunk)
	for _, ref := range refs {
		if c, ok := f.chunks[ref]; ok {
			out[ref] = c
		}
	}
	if hook := f.onRead; hook != nil {
		f.onRead = nil
		hook()
	}
	return out, nil
}

func (*fixture) Chunks(context.Context, storeapi.Scope, string, int, int) ([]storeapi.Chunk, error) {
	return nil, errors.ErrUnsupported
}

func (*fixture) Model() string { return "test" }
func (*fixture) Dims() int     { return 2 }

func (*fixture) Passages(context.Context, []embed.Input) ([]pipeline.Embedding, error) {
	return nil, errors.ErrUnsupported
}

// Query embeds every query as one about baking.
func (f *fixture) Query(_ context.Context, in embed.Input) ([]pipeline.QueryVector, error) {
	f.embedded = in.Text
	f.embeds++
	return []pipeline.QueryVector{{Space: f.space, Vector: baking}}, f.embedErr
}

func (f *fixture) Take(context.Context, string, tenant.Meter) (tenant.TokenState, error) {
	if f.allowed == 0 {
		return tenant.TokenState{}, apierror.Errorf(apierror.CodeResourceExhausted, apierror.ReasonVectorLimit,
			"rate limit").With("limit", "1")
	}
	f.allowed--
	return tenant.TokenState{}, nil
}

func (f *fixture) TakeForEndUser(ctx context.Context, tenant string, m tenant.Meter) (tenant.TokenState, error) {
	return f.Take(ctx, tenant, m)
}

type rerankFunc func(texts []string) ([]float64, error)

func (r rerankFunc) Scores(_ context.Context, _ string, texts []string) ([]float64, error) {
	return r(texts)
}

func TestKeywordSearchReturnsTextsWithHighlights(t *testing.T) {
	f := newFixture(t)
	hit := f.expect("valve", keyword, "valve", "pump").GetHits()[0]
	var marked []string
	for _, r := range hit.GetHighlights() {
		marked = append(marked, hit.GetText()[r.GetStart():r.GetEnd()])
	}
	if !slices.Equal(marked, []string{"valve", "valve"}) ||
		!strings.Contains(hit.GetSnippetHtml(), "<mark>valve</mark>") {
		t.Errorf("highlights = %q, snippet = %q, want both occurrences of the term", marked, hit.GetSnippetHtml())
	}
	if f.embeds != 0 {
		t.Errorf("a keyword search called the embedder %d times", f.embeds)
	}
}

func TestHybridSearchFindsADocumentWithoutSharedTerms(t *testing.T) {
	out, err := newFixture(t).trySearch("sourdough", hybrid)
	if err != nil || len(out.GetHits()) == 0 || out.GetHits()[0].GetDisplayName() != "bread" ||
		out.GetFallbackUsed() != "" {
		t.Errorf("search = %v, %v; want bread first, without a fallback", out, err)
	}
}

// INV8: the index may lag behind the journal, but a search shows only live versions.
func TestDeletedOrReplacedDocumentIsNeverShown_INV8(t *testing.T) {
	changes := map[string]func(*fixture){
		"deleted":  func(f *fixture) { store(f.index.Docs, "valve", nil) },
		"replaced": func(f *fixture) { f.commit("valve", 2) },
		"deleting": func(f *fixture) {
			d := f.index.Docs.Load("valve")
			store(f.index.Docs, "valve", &kb.Document{ID: "valve", State: kb.StateDeleting, Live: d.Live})
		},
	}
	for name, change := range changes {
		t.Run(name+" before the search", func(t *testing.T) {
			f := newFixture(t)
			change(f)
			f.expect("valve", keyword, "pump")
		})
		t.Run(name+" while texts are read", func(t *testing.T) {
			f := newFixture(t)
			f.onRead = func() { change(f) }
			f.expect("valve", keyword, "pump")
		})
		t.Run(name+" after the response was cached", func(t *testing.T) {
			f := newFixture(t)
			f.enableResultCache()
			f.expect("valve", keyword, "valve", "pump")
			second := f.expect("valve", keyword, "valve", "pump")
			if third := f.expect("valve", keyword, "valve", "pump"); third != second {
				t.Fatal("the response was not cached")
			}
			change(f)
			f.expect("valve", keyword, "pump")
		})
	}
}

// INV8: a document that is replaced during a search is found in its new version, not lost.
func TestSearchRetriesOnTheNewVersion_INV8(t *testing.T) {
	f := newFixture(t)
	const text = "A ceramic seal lasts longer."
	f.onRead = func() { f.put("valve", 2, text, plumbing) }
	if hit := f.expect("seal", keyword, "valve").GetHits()[0]; hit.GetVersion() != 2 || hit.GetText() != text {
		t.Errorf("hit = %v, want version 2", hit)
	}
}

// E3: an embedder outage degrades a search to keywords, and only while it lasts.
func TestEmbedderFailureFallsBackToKeywords_E3(t *testing.T) {
	f := newFixture(t)
	f.enableResultCache()
	f.embedErr = errors.New("connection refused")
	out := f.expect("valve", hybrid, "valve", "pump")
	if out.GetFallbackUsed() != "keyword_search" || !strings.Contains(out.GetMessage(), "embedding model") {
		t.Errorf("fallback = %q, message = %q; want a keyword search that names the cause",
			out.GetFallbackUsed(), out.GetMessage())
	}
	f.embedErr = nil
	if out, err := f.trySearch("valve", hybrid); err != nil || out.GetFallbackUsed() != "" || f.embeds != 2 {
		t.Errorf("after the outage: search = %v, %v with %d embedder calls; want a hybrid search", out, err, f.embeds)
	}
}

func TestRateLimitDegradesHybridAndRejectsSemanticSearch(t *testing.T) {
	f := newFixture(t)
	f.config.Meters, f.allowed = f, 1
	f.expect("valve", keyword, "valve", "pump") // not charged
	if _, err := f.trySearch("valve", semantic); err != nil {
		t.Fatalf("search within the limit: %v", err)
	}
	out := f.expect("valve", hybrid, "valve", "pump")
	if out.GetFallbackUsed() != "keyword_search" ||
		!strings.Contains(out.GetMessage(), "limit of 1 vector operations") {
		t.Errorf("fallback = %q, message = %q; want a keyword search that names the limit",
			out.GetFallbackUsed(), out.GetMessage())
	}
	if _, err := f.trySearch("valve", semantic); !apierror.Is(err, apierror.ReasonVectorLimit) {
		t.Errorf("semantic search over the limit: error = %v, want %s", err, apierror.ReasonVectorLimit)
	}
	if f.embeds != 1 {
		t.Errorf("the embedder was called %d times, want 1", f.embeds)
	}
}

func TestRerankerOrdersHitsUnlessItFails(t *testing.T) {
	f := newFixture(t)
	f.config.Reranker = rerankFunc(func(texts []string) ([]float64, error) {
		scores := make([]float64, len(texts))
		scores[slices.IndexFunc(texts, func(s string) bool { return strings.Contains(s, "pump") })] = 0.9
		return scores, nil
	})
	if out := f.expect(
		"valve",
		keyword,
		"pump",
		"valve",
	); out.GetHits()[0].GetScore() != 0.9 ||
		out.GetFallbackUsed() != "" {
		t.Errorf("response = %v, want the reranker's score and no fallback", out)
	}
	f.config.Reranker = rerankFunc(func([]string) ([]float64, error) { return nil, errors.New("connection refused") })
	if got := f.expect("valve", keyword, "valve", "pump").GetFallbackUsed(); got != "fusion_order" {
		t.Errorf("fallback = %q, want fusion_order", got)
	}
}

// E3: a search falls back to keywords if the external vector store is unavailable.
func TestMissingVectorStoreFallsBackToKeywords_E3(t *testing.T) {
	f := newFixture(t)
	f.index.Vectors = "qdrant" // which the node is not configured for
	if got := f.expect("valve", hybrid, "valve", "pump").GetFallbackUsed(); got != "keyword_search" {
		t.Errorf("fallback = %q, want keyword_search", got)
	}
}

// store replaces a document, or removes it if d is nil.
func store(docs *retrieval.Documents, id string, d *kb.Document) {
	all := slices.Collect(docs.View().Where(func(d *kb.Document) bool { return d.ID != id }))
	if d != nil {
		for _, other := range all {
			d.CreatedSeq = other.CreatedSeq + 1
		}
		all = append(all, d)
	}
	docs.Store(kb.ViewOf(slices.Values(all)))
}
