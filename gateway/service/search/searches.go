package search

import (
	"cmp"
	"context"

	"granary.dev/granary/gateway/caller"
	"granary.dev/granary/gateway/rpc"
	"granary.dev/granary/gateway/service"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// searches serves granary.v1.SearchService.
type searches struct {
	Searcher
	answers Answers
}

// Searcher searches as the caller of a context, for the RPCs of this package and for answers.
type Searcher struct {
	*service.Backend
	Multi MultiSearcher // may be nil
}

// Search implements the service.
func (s Searcher) Search(ctx context.Context, req *v1.SearchRequest) (*v1.SearchResponse, error) {
	if len(req.GetFields()) > 0 {
		return s.searchForFields(ctx, req)
	}
	return s.searchOrAssemble(ctx, req)
}

func (s Searcher) searchOrAssemble(ctx context.Context, req *v1.SearchRequest) (*v1.SearchResponse, error) {
	if req.GetContextBytes() > 0 {
		return s.searchWithContext(ctx, req)
	}
	return s.search(ctx, MultiSearcher.Search, req)
}

// SearchQuestion returns the hits of a question with their neighbours, see [MultiSearcher.SearchForAnswer].
func (s Searcher) SearchQuestion(ctx context.Context, req *v1.SearchRequest) (*v1.SearchResponse, error) {
	return s.search(ctx, MultiSearcher.SearchForAnswer, req)
}

// SearchDerived does the same for a further query, with the settings of the first knowledge base.
func (s Searcher) SearchDerived(ctx context.Context, req *v1.SearchRequest) (*v1.SearchResponse, error) {
	return s.search(ctx, MultiSearcher.Search, req)
}

func (s Searcher) search(
	ctx context.Context,
	coordinate multiSearch,
	req *v1.SearchRequest,
) (*v1.SearchResponse, error) {
	req.CountTotal = isResultsPage(req) // the only field that the knowledge base tests
	if err := s.countSearch(ctx, req); err != nil {
		return nil, err
	}

	id, err := rpc.NormalizeTargets(req)
	switch {
	case err != nil:
		return nil, err
	case req.GetQuery() == "" && !req.GetCountTotal():
		return nil, rpc.Invalid(apierror.ReasonRequestInvalid, "query",
			"The query is empty. To browse without one, set sort, facets or count_total.")
	case caller.FromContext(ctx).Principal.Unverified && !req.GetAllowStale():
		return nil, caller.Unreachable()
	case usesNewRanking(req) && !s.Allows(kb.FeatureRankingOptions):
		return nil, kb.UpgradeUnfinished()
	case usesRankingFields(req) && !s.Allows(kb.FeatureCustomRanking):
		return nil, kb.UpgradeUnfinished()
	case needsCoordinator(req):
		return s.searchMany(ctx, coordinate, req)
	}
	reply, err := s.AskKnowledgeBase(
		ctx,
		id,
		&nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_Search{Search: req}},
		"",
	)
	if err := rpc.Check(reply.GetSearch(), err); err != nil {
		return nil, err
	}
	if (req.GetAsOfRevision() != 0 || req.GetGeneration() != 0) && reply.GetSearch().GetCurrentRevision() == 0 {
		return nil, kb.UpgradeUnfinished() // a node of the previous release searched the current revision instead
	}
	if req.GetCountTotal() && reply.GetSearch().GetTotal() == nil {
		return nil, kb.UpgradeUnfinished() // a node of an earlier release ran a plain search instead
	}
	return reply.GetSearch(), nil
}

func usesRankingFields(req *v1.SearchRequest) bool {
	return req.GetRetrieval().GetPopularityField() != "" || req.GetRetrieval().GetGroupBy() != ""
}

// needsCoordinator reports whether a search covers several knowledge bases, or pages through chunks.
func needsCoordinator(req *v1.SearchRequest) bool {
	pagesChunks := !isResultsPage(req) && (req.GetPageSize() > 0 || req.GetPageToken() != "")
	return len(req.GetKnowledgeBases()) > 0 || pagesChunks
}

// isResultsPage reports whether a search sets any field of a results page.
func isResultsPage(req *v1.SearchRequest) bool {
	hasLists := len(req.GetSort()) > 0 || len(req.GetFacets()) > 0
	hasMatching := req.GetMatching() != v1.Matching_MATCHING_UNSPECIFIED
	return req.GetCountTotal() || req.Offset != nil || hasLists || hasMatching
}

// countSearch charges a search to the rate limits. A keystroke costs no API call, so it does not get the reranker,
// which has no limit of its own.
func (s Searcher) countSearch(ctx context.Context, req *v1.SearchRequest) error {
	keystroke, err := s.Auth.CountSearch(ctx, req)
	if keystroke {
		req.Retrieval = cmp.Or(req.GetRetrieval(), &v1.RetrievalConfig{})
		req.Retrieval.Rerank = new(false)
	}

	return err
}

// ExplainSearch implements the service.
func (s Searcher) ExplainSearch(ctx context.Context, req *v1.SearchRequest) (*v1.ExplainSearchResponse, error) {
	req.Explain, req.Neighbours, req.ContextBytes = true, 0, 0
	found, err := s.Search(ctx, req)
	if err != nil {
		return nil, err
	}
	return &v1.ExplainSearchResponse{
		Explain:      found.GetExplain(),
		Revision:     found.GetRevision(),
		Applied:      found.GetApplied(),
		FallbackUsed: found.GetFallbackUsed(),
		Message:      found.GetMessage(),
		Stale:        found.GetStale(),
		Doubtful:     found.GetDoubtful(),
		HitCount:     int32(len(found.GetHits())),
	}, nil
}
