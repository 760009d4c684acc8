package main

import (
	"context"
	"errors"

	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

const (
	searchRounds = 200
	pageRounds   = 10

	// Filters on [recordMetadata].
	rareFilter   = `metadata.team = "t7"`
	commonFilter = `metadata.status = "open"`
)

// searchKind is a way to search the records.
type searchKind struct {
	name      string
	filter    string
	retrieval *granaryv1.RetrievalConfig
	facets    []*granaryv1.FacetRequest
}

var (
	hybridSearch  = searchKind{name: "hybrid search"}
	keywordSearch = searchKind{
		name:      "keyword search",
		retrieval: &granaryv1.RetrievalConfig{Mode: granaryv1.SearchMode_SEARCH_MODE_KEYWORD.Enum()},
	}
	rareSearch    = searchKind{name: "hybrid search, filter of 3 %", filter: rareFilter}
	commonSearch  = searchKind{name: "hybrid search, filter of 50 %", filter: commonFilter}
	recencySearch = searchKind{
		name:      "hybrid search with recency",
		retrieval: &granaryv1.RetrievalConfig{RecencyWeight: new(0.5)},
	}
	facetSearch = searchKind{
		name: "results page with three facets",
		facets: []*granaryv1.FacetRequest{
			{Field: "metadata.team"},
			{Field: "metadata.status"},
			{Field: "metadata.customer"},
		},
	}
)

// ask searches with a new query.
func (b *documentsBench) ask(ctx context.Context, kind searchKind) error {
	b.asked++
	_, err := b.server.search(ctx, &granaryv1.SearchRequest{
		Query:     b.corpus.question(b.asked, b.documents),
		Filter:    kind.filter,
		Retrieval: kind.retrieval,
		Facets:    kind.facets,
	})
	return err
}

// search measures recall, and the CPU time of each kind of search and list.
func (b *documentsBench) search(ctx context.Context) error {
	if err := b.recall(ctx); err != nil {
		return err
	}

	for _, kind := range []searchKind{hybridSearch, keywordSearch, rareSearch, commonSearch, recencySearch, facetSearch} {
		if err := b.measureCalls(kind.name, searchRounds, func() error { return b.ask(ctx, kind) }); err != nil {
			return err
		}
	}

	list := func(order string) func() error {
		req := &granaryv1.ListDocumentsRequest{Parent: "kb", Filter: rareFilter, OrderBy: order, PageSize: 20}
		return func() error { return b.server.call(ctx, "DocumentService/ListDocuments", req, nil) }
	}
	err := errors.Join(
		b.measureCalls("filtered page", pageRounds, list("")),
		b.measureCalls("filtered and sorted page", pageRounds, list("metadata.price")),
	)

	b.row("P16: memory after the searches", "%s resident", b.server.resident())
	return err
}

// measureCalls reports the server's CPU time per call, after one call that warms up.
func (b *documentsBench) measureCalls(name string, rounds int, call func() error) error {
	if err := call(); err != nil {
		return err
	}
	load, err := underLoad(1, rounds, b.server.cpu, call)
	if err != nil {
		return err
	}

	b.searchCPU[name] = load.cpu
	b.row("P16: "+name, "%s CPU", ms(load.cpu))
	return nil
}

// groundTruth returns the result of an exact search, which is computed once for both programs.
func (b *documentsBench) groundTruth() *groundTruth {
	if b.exact == nil {
		b.exact = newGroundTruth(b.env.synthetic, b.corpus, b.documents, func(int) bool { return true })
	}
	return b.exact
}

// recall compares semantic search with an exact search for the query as it was typed. Typo tolerance embeds
// another text if the records lack a word, so only the figure without it is that of the index.
func (b *documentsBench) recall(ctx context.Context) error {
	measure := func(typoTolerance bool) (float64, error) {
		config := &granaryv1.RetrievalConfig{
			Mode:          granaryv1.SearchMode_SEARCH_MODE_VECTOR.Enum(),
			TypoTolerance: &typoTolerance,
		}
		return b.groundTruth().recall(func(q string) ([]string, error) {
			return textsOf(b.server.search(ctx, &granaryv1.SearchRequest{Query: q, Retrieval: config}))
		})
	}

	tolerant, tolerantErr := measure(true)
	strict, strictErr := measure(false)
	b.row("P16: semantic search", "recall@10 %.3f; %.3f without typo tolerance", tolerant, strict)
	return errors.Join(tolerantErr, strictErr)
}
