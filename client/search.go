package client

import (
	"context"
	"iter"
	"maps"
	"slices"

	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// Search searches up to 16 knowledge bases as one. kbs maps their ids to weights, which multiply the scores:
// use 1 to treat them alike. Settings that the request omits come from the first id in alphabetical order. A
// knowledge base that fails is named in the response's KnowledgeBases.
func (c *Client) Search(ctx context.Context, kbs map[string]float64, query string, edit ...func(*granaryv1.SearchRequest)) (*granaryv1.SearchResponse, error) {
	request := &granaryv1.SearchRequest{Query: query, KnowledgeBases: Targets(kbs)}
	for _, change := range edit {
		change(request)
	}
	return Call(ctx, c.search.Search, request)
}

// Targets converts knowledge base ids with weights for the field KnowledgeBases of a request.
func Targets(kbs map[string]float64) (targets []*granaryv1.SearchTarget) {
	for _, id := range slices.Sorted(maps.Keys(kbs)) {
		weight := kbs[id]
		targets = append(targets, &granaryv1.SearchTarget{KnowledgeBase: id, Weight: &weight})
	}
	return targets
}

// Hits iterates over the hits of a search, best first and up to 500, and requests pages as needed. It stops at
// the first error.
func (k *KB) Hits(ctx context.Context, query string, edit ...func(*granaryv1.SearchRequest)) iter.Seq2[*granaryv1.Hit, error] {
	return func(yield func(*granaryv1.Hit, error) bool) {
		request := &granaryv1.SearchRequest{KnowledgeBase: k.ID, Query: query, PageSize: 50}
		for _, change := range edit {
			change(request)
		}
		for {
			page, err := Call(ctx, k.client.search.Search, request)
			if err != nil {
				yield(nil, err)
				return
			}
			for _, h := range page.GetHits() {
				if !yield(h, nil) {
					return
				}
			}
			if request.PageToken = page.GetNextPageToken(); request.PageToken == "" {
				return
			}
		}
	}
}
