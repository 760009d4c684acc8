package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"granary.dev/granary/client"
	"granary.dev/granary/internal/ctxtime"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
	"granary.dev/granary/proto/gen/granary/v1/granaryv1connect"
)

const (
	changedRecords = 4000
	catalogFile    = "products.jsonl"
)

// noisyTenant has a catalog of products, and makes costly calls on it.
type noisyTenant struct {
	granaryShop
	products []catalogItem
	revision int64 // after the import
	answers  granaryv1connect.AskServiceClient
	isOver   *atomic.Bool // the measurement has ended
}

// noiseKind is a kind of costly call. Each n gives another request.
type noiseKind struct {
	name   string
	send   func(ctx context.Context, n int) error
	isBulk bool // one client makes it

	limitsEmbedding bool // the embedding service has a rate limit meanwhile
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
		{name: "reindex", send: t.reindex, isBulk: true},
		{name: "scans", send: t.uploadScan},
		{name: "uploads", send: t.uploadLargeFile},
		{name: "answers", send: t.ask},
		// The last, because the server keeps its ingestion slow for some minutes afterwards.
		{name: "limited-embedding", send: t.importChanges, isBulk: true, limitsEmbedding: true},
	}
}

// newNoisyTenant creates a tenant that calls a server, and imports its catalog.
func (b *neighborsBench) newNoisyTenant(ctx context.Context, s *server, name string) (*noisyTenant, error) {
	caller, err := s.env.login(name, "bench", "admin")
	if err != nil {
		return nil, err
	}
	token := strings.TrimPrefix(caller.header.Get("Authorization"), "Bearer ")
	streams, err := client.New("http://"+s.address, client.Token(token))
	if err != nil {
		return nil, err
	}

	t := &noisyTenant{
		granaryShop: granaryShop{server: &server{api: caller.at(s), env: s.env}},
		products:    newCatalog(b.records).products,
		answers:     granaryv1connect.NewAskServiceClient(streams.Conn()),
		isOver:      &b.isOver,
	}
	if err := t.create(ctx); err != nil {
		return nil, err
	}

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

	path := filepath.Join(t.env.dir, t.tenant, catalogFile)
	if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, data, 0o600)); err != nil {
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

func (t *noisyTenant) ask(ctx context.Context, n int) error {
	request := &granaryv1.AskRequest{KnowledgeBase: t.kb, Question: t.query(n), Wait: true}
	stream, err := t.answers.Ask(ctx, request)
	if err != nil {
		return err
	}
	defer func() { _ = stream.Close() }()

	for err == nil {
		_, err = stream.Receive()
	}
	if errors.Is(err, io.EOF) {
		return nil
	}
	if delay, isBusy := (client.Retrier{}).Delay(err, 0); isBusy {
		return ctxtime.Sleep(ctx, min(delay, time.Second))
	}
	return err
}

// reindex builds a new generation, and discards it when it is ready or the measurement is over.
func (t *noisyTenant) reindex(ctx context.Context, _ int) error {
	request := &granaryv1.RebuildKnowledgeBaseRequest{Name: t.kb, Rechunk: true, Hold: true}
	if err := t.call(ctx, "KnowledgeBaseService/RebuildKnowledgeBase", request, nil); err != nil {
		return err
	}

	isReady := func(g *granaryv1.Generation) bool {
		return g.GetState() == granaryv1.GenerationState_GENERATION_STATE_READY
	}
	err := poll(ctx, filePoll, func() (bool, error) {
		k, err := t.state(ctx)
		return slices.ContainsFunc(k.GetGenerations(), isReady) || t.isOver.Load(), err
	})

	cancel := &granaryv1.ControlRebuildRequest{Name: t.kb, Action: granaryv1.RebuildAction_REBUILD_ACTION_CANCEL}
	return errors.Join(err, t.call(ctx, "KnowledgeBaseService/ControlRebuild", cancel, nil))
}

func (t *noisyTenant) importChanges(ctx context.Context, n int) error {
	changed := slices.Clone(t.products[:changedRecords])
	for i := range changed {
		changed[i].Description += fmt.Sprintf(" Edition %d.", n)
	}
	return t.importProducts(ctx, changed)
}
