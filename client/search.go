package client

import (
	"cmp"
	"context"
	"iter"
	"maps"
	"slices"

	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// Search searches up to 16 knowledge bases as one. kbs maps their ids to weights, which multiply the scores:
// use 1 to treat them alike. Settings that the request omits come from the first id in alphabetical order. A
// knowledge base that fails is named in the response's KnowledgeBases.
func (c *Client) Search(
	ctx context.Context,
	kbs map[string]float64,
	query string,
	edit ...func(*granaryv1.SearchRequest),
) (*granaryv1.SearchResponse, error) {
	request := &granaryv1.SearchRequest{Query: query, KnowledgeBases: targets(kbs)}
	for _, change := range edit {
		change(request)
	}
	return Call(ctx, c.search.Search, request)
}

// Also is an edit function for [KB.Ask] that adds other knowledge bases, with weights as in [Client.Search].
// The one that is asked has the weight 1.
func Also(kbs map[string]float64) func(*granaryv1.AskRequest) {
	return func(r *granaryv1.AskRequest) {
		if r.GetKnowledgeBase() != "" {
			r.KnowledgeBase, r.KnowledgeBases = "", []*granaryv1.SearchTarget{{KnowledgeBase: r.GetKnowledgeBase()}}
		}
		r.KnowledgeBases = append(r.KnowledgeBases, targets(kbs)...)
	}
}

// Page is an edit function for a search that requests a results page: one hit for each of size matching documents
// after the first offset, and their total. The query may then be empty.
func Page(offset, size int32) func(*granaryv1.SearchRequest) {
	return func(r *granaryv1.SearchRequest) {
		r.Offset = &offset
		r.PageSize = size
	}
}

// Fields is an edit function that requests only some fields of each hit, such as "title" and "metadata.price".
func Fields(names ...string) func(*granaryv1.SearchRequest) {
	return func(r *granaryv1.SearchRequest) { r.Fields = append(r.Fields, names...) }
}

// PopularityField is an edit function that ranks similar matches by a numeric field, such as "sales".
func PopularityField(field string) func(*granaryv1.SearchRequest) {
	return func(r *granaryv1.SearchRequest) {
		r.Retrieval = cmp.Or(r.GetRetrieval(), &granaryv1.RetrievalConfig{})
		r.Retrieval.PopularityField = &field
	}
}

// GroupBy is an edit function that requests one hit for each value of a field, such as "product_id".
func GroupBy(field string) func(*granaryv1.SearchRequest) {
	return func(r *granaryv1.SearchRequest) {
		r.Retrieval = cmp.Or(r.GetRetrieval(), &granaryv1.RetrievalConfig{})
		r.Retrieval.GroupBy = &field
	}
}

// SortBy is an edit function that requests a results page in the order of fields such as "metadata.price desc".
func SortBy(fields ...string) func(*granaryv1.SearchRequest) {
	return func(r *granaryv1.SearchRequest) { r.Sort = append(r.Sort, fields...) }
}

// Facet is an edit function that requests a results page, and counts all its matches by a field such as
// "metadata.brand". If values are selected, a match must have one of them.
func Facet(field string, selected ...string) func(*granaryv1.SearchRequest) {
	return RangeFacet(field, nil, selected...)
}

// RangeFacet is like [Facet], and counts the ranges between ascending numbers or dates. A selected range is written
// like "25..50".
func RangeFacet(field string, bounds []string, selected ...string) func(*granaryv1.SearchRequest) {
	return func(r *granaryv1.SearchRequest) {
		r.Facets = append(r.Facets, &granaryv1.FacetRequest{Field: field, Ranges: bounds, Selected: selected})
	}
}

func targets(kbs map[string]float64) (out []*granaryv1.SearchTarget) {
	for _, id := range slices.Sorted(maps.Keys(kbs)) {
		weight := kbs[id]
		out = append(out, &granaryv1.SearchTarget{KnowledgeBase: id, Weight: &weight})
	}
	return out
}

// Hits iterates over the hits of a search, best first and up to 500, and requests pages as needed. With [SortBy] or
// [Facet], it iterates over up to 10,000 documents. It stops at the first error.
func (k *KB) Hits(
	ctx context.Context,
	query string,
	edit ...func(*granaryv1.SearchRequest),
) iter.Seq2[*granaryv1.Hit, error] {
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
