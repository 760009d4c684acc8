package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

const (
	keystrokeHits = 10
	pageHits      = 20
	facetValues   = 10

	// importPoll is rare, because both servers spend CPU time on answering it.
	importPoll = 500 * time.Millisecond
	// warmUpShare: before each measurement, a tenth as many other requests build what a server caches.
	warmUpShare = 10
)

// cardFields are what a list of products shows.
var cardFields = []string{"name", "brand", "price"}

// shopEngine is a search server for a shop. Requests and responses are JSON. Hits are whole records with highlights,
// or only the [cardFields].
type shopEngine interface {
	start(ctx context.Context) error
	stop()
	cpu() (time.Duration, error)

	// importFile returns when all n products of a JSONL file are searchable.
	importFile(ctx context.Context, path string, n int) error
	// typeAhead searches by keywords for a query whose last word may be unfinished.
	typeAhead(ctx context.Context, typed string) (hits int, err error)
	// resultsPage returns the number of products that have all words.
	resultsPage(ctx context.Context, p pageRequest) (total int, err error)
}

// shopBench compares the CPU time of Granary and Meilisearch on a catalog of products (L7).
type shopBench struct {
	records, queries, pageCount int
	meilisearch                 string
	sets, catalog               string
	builtIn, noVectors          bool
	fieldsFrom                  string

	file                string
	warmKeys, keys      []string
	warmPages, pageList []pageRequest
}

// shopResult is what one engine needed, and what it found.
type shopResult struct {
	importCPU, perKey, perPage time.Duration

	keysWithHits int
	totals       []int // of each page
}

func shopMode(fs *flag.FlagSet) measurement {
	b := &shopBench{}
	intVar(fs, &b.records, "records", 100_000, 1000, "products to import")
	intVar(fs, &b.queries, "queries", 200, warmUpShare, "queries to type, of about 20 keys each; at most 2,000")
	intVar(fs, &b.pageCount, "pages", 1000, warmUpShare, "results pages; at most 10,000")
	fs.StringVar(&b.meilisearch, "meilisearch", "", "the Meilisearch program; without it, only Granary is measured")
	fs.BoolVar(&b.builtIn, "builtin", false, "embed with the built-in model, instead of a simulated service")
	fs.BoolVar(&b.noVectors, "no-vectors", false, "create the knowledge base without an embedding model")
	fs.StringVar(&b.catalog, "catalog", "", "a real catalog instead of generated products: books or electronics")
	fs.StringVar(&b.sets, "sets", "", "the folder with the source of that catalog, as for make relevance")
	fs.StringVar(&b.fieldsFrom, "fields", "",
		"ask for only three fields of each hit, which Granary takes from its metadata or its record")
	return b.run
}

func (b *shopBench) run(ctx context.Context, e *env) error {
	if b.queries > 2000 || b.pageCount > 10_000 {
		return errors.New("a small catalog does not have that many different queries or pages")
	}
	if err := b.generate(e); err != nil {
		return err
	}

	settings, vectors := e.embedding, "Granary also stores vectors from a simulated service"
	if b.builtIn {
		settings, vectors = "embedding: {provider: builtin}\n", "Granary also embeds with the built-in model"
	}
	shop := granaryShop{server: e.newServer("granary", settings)}
	if b.noVectors {
		shop.config = &granaryv1.Config{Embedding: &granaryv1.EmbeddingConfig{Model: new("none")}}
		vectors = "without vectors"
	}
	m := newMeilisearch(e, b.meilisearch)
	if b.fieldsFrom != "" {
		m.fields = cardFields
		for _, field := range cardFields {
			shop.fields = append(shop.fields, b.fieldsFrom+"."+field)
		}
	}

	own, err := b.measure(ctx, shop)
	if err != nil {
		return fmt.Errorf("granary: %w", err)
	}

	var peer shopResult
	if b.meilisearch != "" {
		if peer, err = b.measure(ctx, m); err != nil {
			return fmt.Errorf("meilisearch: %w", err)
		}
		b.noteAgreement(own, peer)
	}

	report := func(workload, setting string, own, peer time.Duration) {
		figure, ratio := "–", "–"
		if peer > 0 {
			figure = fmt.Sprintf("Meilisearch %s: %s", m.version, nanos(float64(peer)))
			ratio = times(own, peer)
		}
		row("L7: "+workload, nanos(float64(own)), figure, ratio,
			fmt.Sprintf("server CPU time, %d %s; %s; %s", b.records, cmp.Or(b.catalog, "products"), setting, machine()))
	}
	report("import", vectors, own.importCPU, peer.importCPU)
	report("keyword search for each key", fmt.Sprintf("%d keys", len(b.keys)), own.perKey, peer.perKey)
	report("results page with three facets", fmt.Sprintf("%d pages", len(b.pageList)), own.perPage, peer.perPage)
	return nil
}

// generate writes the catalog, and draws the requests that both engines get.
func (b *shopBench) generate(e *env) (err error) {
	var c *catalog
	if b.catalog == "" {
		c = newCatalog(b.records)
	} else if c, err = readCatalog(b.sets, b.catalog); err != nil {
		return err
	}
	b.records = len(c.products)

	b.warmKeys = c.keystrokes(b.queries / warmUpShare)
	b.keys = c.keystrokes(b.queries)
	b.warmPages = c.pages(b.pageCount / warmUpShare)
	b.pageList = c.pages(b.pageCount)

	data, err := c.jsonLines()
	if err != nil {
		return err
	}
	b.file = filepath.Join(e.dir, "products.jsonl")
	return errors.Join(os.MkdirAll(e.dir, 0o700), os.WriteFile(b.file, data, 0o600))
}

// measure runs all workloads on one engine, while no other is running.
func (b *shopBench) measure(ctx context.Context, engine shopEngine) (out shopResult, err error) {
	if err := engine.start(ctx); err != nil {
		return out, err
	}
	defer engine.stop()

	// The import includes parse workers, and background work such as merging.
	before := costOfChildren()
	if err := engine.importFile(ctx, b.file, b.records); err != nil {
		return out, err
	}
	if err := awaitIdle(ctx, engine.cpu); err != nil {
		return out, err
	}
	out.importCPU = costOfChildren().since(before).cpu

	var hits []int
	if hits, out.perKey, err = cpuPerRequest(ctx, engine, engine.typeAhead, b.warmKeys, b.keys); err != nil {
		return out, err
	}
	for _, n := range hits {
		out.keysWithHits += min(n, 1)
	}

	out.totals, out.perPage, err = cpuPerRequest(ctx, engine, engine.resultsPage, b.warmPages, b.pageList)
	return out, err
}

// cpuPerRequest sends requests one after another. It returns the results of the measured ones, and their mean CPU time.
func cpuPerRequest[R any](
	ctx context.Context,
	engine shopEngine,
	send func(context.Context, R) (int, error),
	warmUp, measured []R,
) (results []int, mean time.Duration, err error) {
	for _, r := range warmUp {
		if _, err := send(ctx, r); err != nil {
			return nil, 0, err
		}
	}

	before, err := engine.cpu()
	if err != nil {
		return nil, 0, err
	}
	for _, r := range measured {
		n, err := send(ctx, r)
		if err != nil {
			return nil, 0, err
		}
		results = append(results, n)
	}

	after, err := engine.cpu()
	return results, (after - before) / time.Duration(len(measured)), err
}

// noteAgreement shows whether both engines did the same work. Their stemming and typo tolerance differ.
func (b *shopBench) noteAgreement(own, peer shopResult) {
	equal, ownSum, peerSum := 0, 0, 0
	for i := range own.totals {
		ownSum += own.totals[i]
		peerSum += peer.totals[i]
		if own.totals[i] == peer.totals[i] {
			equal++
		}
	}

	n := len(own.totals)
	note("Keys with hits, of %d: Granary %d, Meilisearch %d", len(b.keys), own.keysWithHits, peer.keysWithHits)
	note("Matches per page: Granary %d, Meilisearch %d; %d of %d totals are equal", ownSum/n, peerSum/n, equal, n)
}

// granaryShop is Granary with its default settings, apart from the keyword mode.
type granaryShop struct {
	*server
	config *granaryv1.Config // of the knowledge base; may be nil
	fields []string          // of hits; nil: all
}

func (g granaryShop) start(ctx context.Context) error {
	if err := g.server.start(ctx); err != nil {
		return err
	}
	g.json = true
	return g.createWith(ctx, g.config)
}

func (g granaryShop) stop() { g.server.stop() }

func (g granaryShop) importFile(ctx context.Context, path string, n int) error {
	cli := exec.CommandContext(ctx, g.env.granary, "doc", "import", g.kb, path)
	cli.Env = append(os.Environ(),
		"XDG_CONFIG_HOME="+filepath.Join(g.env.dir, "config"),
		"GRANARY_SERVER=http://"+g.address,
		"GRANARY_TOKEN="+strings.TrimPrefix(g.header.Get("Authorization"), "Bearer "))
	if printed, err := cli.CombinedOutput(); err != nil {
		return fmt.Errorf("import: %w: %s", err, printed)
	}

	return poll(ctx, importPoll, func() (bool, error) {
		k, err := g.state(ctx)
		if failed := k.GetDocumentCounts()["FAILED"]; failed > 0 {
			return false, fmt.Errorf("%d documents failed", failed)
		}
		return k.GetDocumentCounts()["READY"] >= int64(n), err
	})
}

func keywordRetrieval() *granaryv1.RetrievalConfig {
	return &granaryv1.RetrievalConfig{Mode: granaryv1.SearchMode_SEARCH_MODE_KEYWORD.Enum()}
}

func (g granaryShop) typeAhead(ctx context.Context, typed string) (int, error) {
	req := &granaryv1.SearchRequest{KnowledgeBase: g.kb, Query: typed, AsYouType: true, Retrieval: keywordRetrieval()}
	req.Retrieval.TopN = new(int32(keystrokeHits))
	req.Fields = g.fields

	var res granaryv1.SearchResponse
	err := g.call(ctx, "SearchService/Search", req, &res)
	return len(res.GetHits()), err
}

func (g granaryShop) resultsPage(ctx context.Context, p pageRequest) (int, error) {
	req := &granaryv1.SearchRequest{
		Query:     p.query,
		Filter:    fmt.Sprintf("metadata.price < %d", p.maxPrice),
		Matching:  granaryv1.Matching_MATCHING_ALL_WORDS,
		PageSize:  pageHits,
		Fields:    g.fields,
		Retrieval: keywordRetrieval(),
	}
	if p.sortsPrice {
		req.Sort = []string{"metadata.price"}
	}
	for _, field := range shopFacets {
		req.Facets = append(req.Facets, &granaryv1.FacetRequest{Field: "metadata." + field, MaxValues: facetValues})
	}

	res, err := g.search(ctx, req)
	if err == nil && len(res.GetUnknownKeys()) > 0 {
		err = errors.New(res.GetMessage())
	}
	return int(res.GetTotal().GetCount()), err
}
