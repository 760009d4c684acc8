package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

const (
	changedRecords = 4000
	catalogFile    = "products.jsonl"
	// slowWord marks the queries for which the embedding service takes a second.
	slowWord = "sluggish"
)

// noisyTenant has a catalog of products, and makes costly calls on it.
type noisyTenant struct {
	granaryShop
	products []catalogItem
	revision int64 // after the import
}

// noiseKind is a kind of costly call. Each n gives another request.
type noiseKind struct {
	name   string
	send   func(ctx context.Context, n int) error
	isBulk bool // one client makes it
}

func (t *noisyTenant) kinds() []noiseKind {
	return []noiseKind{
		{name: "pages", send: t.getResultsPage},
		{name: "facets", send: t.listFacets},
		{name: "searches", send: t.searchHybrid},
		{name: "lists", send: t.listFiltered},
		{name: "tables", send: t.queryTable},
		{name: "history", send: t.searchThePast},
		{name: "slow-embedding", send: t.searchSlowly},
		{name: "reimport", send: t.importChanges, isBulk: true},
	}
}

// startNoisyTenant starts a server and imports the catalog.
func startNoisyTenant(ctx context.Context, s *server, records int) (*noisyTenant, error) {
	t := &noisyTenant{granaryShop: granaryShop{server: s}, products: newCatalog(records).products}
	if err := t.start(ctx); err != nil {
		return nil, err
	}
	t.json = false // to spare the cores of this process

	if err := t.importProducts(ctx, t.products); err != nil {
		return nil, err
	}
	res, err := t.search(ctx, &granaryv1.SearchRequest{Query: t.query(0)})
	t.revision = res.GetRevision()
	return t, err
}

func (t *noisyTenant) importProducts(ctx context.Context, products []catalogItem) error {
	data, err := (&catalog{products: products}).jsonLines()
	if err != nil {
		return err
	}

	path := filepath.Join(t.env.dir, catalogFile)
	if err := os.WriteFile(path, data, 0o600); err != nil {
		return err
	}
	return t.importFile(ctx, path, len(t.products))
}

func (t *noisyTenant) query(n int) string {
	p := t.products[n%len(t.products)]
	return fmt.Sprint(p.material, " ", p.kind, " ", p.Description, " ", n)
}

// priceAboveAll makes a filter that is new, and matches every product.
func priceAboveAll(n int) int { return 1000 + n }

func (t *noisyTenant) getResultsPage(ctx context.Context, n int) error {
	_, err := t.resultsPage(ctx, pageRequest{maxPrice: priceAboveAll(n), sortsPrice: true})
	return err
}

func (t *noisyTenant) listFacets(ctx context.Context, n int) error {
	request := &granaryv1.ListFacetsRequest{
		KnowledgeBase: t.kb,
		Filter:        fmt.Sprint("metadata.price < ", priceAboveAll(n)),
	}
	return t.call(ctx, "SearchService/ListFacets", request, nil)
}

func (t *noisyTenant) searchHybrid(ctx context.Context, n int) error {
	_, err := t.search(ctx, &granaryv1.SearchRequest{Query: t.query(n), PageSize: 100, CountTotal: true})
	return err
}

// listFiltered visits every document, because none matches.
func (t *noisyTenant) listFiltered(ctx context.Context, n int) error {
	request := &granaryv1.ListDocumentsRequest{Parent: t.kb, NameContains: marker(n), Count: true}
	return t.call(ctx, "DocumentService/ListDocuments", request, nil)
}

func (t *noisyTenant) queryTable(ctx context.Context, n int) error {
	sql := fmt.Sprintf("SELECT brand, AVG(price) FROM %q WHERE price < %d GROUP BY 1", catalogFile, priceAboveAll(n))
	return t.call(ctx, "SearchService/QueryTables", &granaryv1.QueryTablesRequest{KnowledgeBase: t.kb, Sql: sql}, nil)
}

// searchThePast asks for more revisions than the server keeps overlays for.
func (t *noisyTenant) searchThePast(ctx context.Context, n int) error {
	const revisions = 20
	_, err := t.search(ctx, &granaryv1.SearchRequest{Query: t.query(n), AsOfRevision: t.revision - int64(n%revisions)})
	return err
}

func (t *noisyTenant) searchSlowly(ctx context.Context, n int) error {
	request := &granaryv1.SearchRequest{KnowledgeBase: t.kb, Query: slowWord + " " + t.query(n)}
	return t.call(ctx, "SearchService/Search", request, nil)
}

func delaySlowQueries(texts []string) {
	if strings.HasPrefix(texts[0], slowWord) {
		time.Sleep(time.Second)
	}
}

func (t *noisyTenant) importChanges(ctx context.Context, n int) error {
	changed := slices.Clone(t.products[:changedRecords])
	for i := range changed {
		changed[i].Description += fmt.Sprintf(" Edition %d.", n)
	}
	return t.importProducts(ctx, changed)
}
