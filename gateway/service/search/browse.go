package search

import (
	"context"
	"path"
	"strings"

	"granary.dev/granary/gateway/rpc"
	"granary.dev/granary/gateway/service"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// facetHits is how many hits of a query its facets cover, if they cannot cover all matches.
const facetHits = 100

// Suggest implements the service.
func (s Searcher) Suggest(ctx context.Context, req *v1.SuggestRequest) (*v1.SuggestResponse, error) {
	return service.Forward(ctx, s.Backend, req, "", (*nodev1.KnowledgeBaseReply).GetSuggestions,
		&nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_Suggest{Suggest: req}})
}

// ListFacets implements the service.
func (s Searcher) ListFacets(ctx context.Context, req *v1.ListFacetsRequest) (*v1.ListFacetsResponse, error) {
	id, _, err := rpc.ParseKnowledgeBase("knowledge_base", req.GetKnowledgeBase())
	if err != nil {
		return nil, err
	}

	req.Words = strings.TrimSpace(req.GetWords())
	req.Query = strings.TrimSpace(req.GetQuery())
	if req.GetQuery() != "" && req.GetWords() == "" && req.GetMaxDocuments() == 0 {
		// A node of an earlier release has no results pages, and counts the best hits below.
		if out, err := s.countMatches(ctx, id, req); !apierror.Is(err, apierror.ReasonUpgradeUnfinished) {
			return out, err
		}
	}

	call := &nodev1.ListFacets{Request: req}
	partial, listed := false, int(req.GetMaxDocuments())
	if req.GetWords() != "" {
		req.MaxDocuments = max(req.GetMaxDocuments(), 1) // shows whether the knowledge base's node knows both fields
	}
	if req.GetQuery() != "" {
		// The application runs the same search for its hits, so this one is left out of analytics.
		found, err := s.Search(ctx, &v1.SearchRequest{
			KnowledgeBase: id,
			Query:         req.GetQuery(),
			Filter:        req.GetFilter(),
			AsUser:        req.GetAsUser(),
			Vector:        req.GetVector(),
			Trial:         true,
			Retrieval:     &v1.RetrievalConfig{TopN: new(int32(facetHits)), GroupBy: new("")},
		})
		if err != nil {
			return nil, err
		}
		partial = len(found.GetHits()) == facetHits
		for _, hit := range found.GetHits() {
			call.DocumentIds = append(call.DocumentIds, path.Base(hit.GetDocument()))
		}
	}
	reply, err := s.AskKnowledgeBase(
		ctx,
		id,
		&nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_ListFacets{ListFacets: call}},
		"",
	)
	if facets := reply.GetFacets(); facets != nil {
		if req.GetMaxDocuments() > 0 && facets.GetDocumentCount() > 0 && len(facets.GetDocuments()) == 0 {
			return nil, kb.UpgradeUnfinished()
		}
		facets.Partial = facets.GetPartial() || partial
		facets.Documents = facets.GetDocuments()[:min(listed, len(facets.GetDocuments()))]
	}
	return rpc.Result(reply.GetFacets(), err)
}

// countMatches returns the facets of a query's results page.
func (s Searcher) countMatches(
	ctx context.Context,
	id string,
	req *v1.ListFacetsRequest,
) (*v1.ListFacetsResponse, error) {
	search := &v1.SearchRequest{
		KnowledgeBase: id,
		Query:         req.GetQuery(),
		Filter:        req.GetFilter(),
		AsUser:        req.GetAsUser(),
		Vector:        req.GetVector(),
		PageSize:      1,
		Retrieval:     &v1.RetrievalConfig{Rerank: new(false), GroupBy: new("")}, // this call counts documents
		Trial:         true,                                                      // the application runs the same search for its hits
	}

	fields := req.GetFields()
	if len(fields) == 0 {
		fields = []string{"*"}
	}
	for _, field := range fields {
		search.Facets = append(search.Facets, &v1.FacetRequest{
			Field:       field,
			MaxValues:   req.GetMaxValues(),
			ValuePrefix: req.GetValuePrefix(),
		})
	}

	found, err := s.Search(ctx, search)
	if err != nil {
		return nil, err
	}

	total := found.GetTotal()
	hasAllHits := total.GetMatching() == v1.Matching_MATCHING_BEST_HITS && total.GetCount() < facetHits
	return &v1.ListFacetsResponse{
		Facets:        found.GetFacets(),
		DocumentCount: total.GetCount(),
		Revision:      found.GetRevision(),
		MoreFields:    found.GetMoreFacets(),
		Partial:       total.GetEstimate() && !hasAllHits,
		UnknownKeys:   found.GetUnknownKeys(),
	}, nil
}
