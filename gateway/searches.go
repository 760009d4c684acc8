package gateway

import (
	"context"

	"granary.dev/granary/internal/domain/kb"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	v1 "granary.dev/granary/proto/gen/granary/v1"
	"granary.dev/granary/proto/gen/granary/v1/granaryv1connect"
)

// searches serves granary.v1.SearchService.
type searches struct{ *Gateway }

// Search implements the service.
func (s searches) Search(ctx context.Context, req *v1.SearchRequest) (*v1.SearchResponse, error) {
	id, err := normalizeTargets(req)
	switch {
	case err != nil:
		return nil, err
	case callOf(ctx).principal.unproven && !req.GetAllowStale():
		return nil, unreachable()
	case usesNewRanking(req) && !s.cfg.Upgraded():
		return nil, kb.UpgradeUnfinished()
	case len(req.GetKnowledgeBases()) > 0 || req.GetPageSize() > 0 || req.GetPageToken() != "":
		return s.searchMany(ctx, req)
	}
	reply, err := s.askKnowledgeBase(ctx, id, &nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_Search{Search: req}}, "")
	if err != nil {
		return nil, err
	}
	if reply.GetSearch() == nil {
		return nil, errReply
	}
	if (req.GetAsOfRevision() != 0 || req.GetGeneration() != 0) && reply.GetSearch().GetCurrentRevision() == 0 {
		return nil, kb.UpgradeUnfinished() // a node of the release before has searched the present
	}
	return reply.GetSearch(), nil
}

// ExplainSearch implements the service.
func (s searches) ExplainSearch(ctx context.Context, req *v1.SearchRequest) (*v1.ExplainSearchResponse, error) {
	req.Explain, req.Neighbours = true, 0
	found, err := s.Search(ctx, req)
	if err != nil {
		return nil, err
	}
	return &v1.ExplainSearchResponse{Explain: found.GetExplain(), Revision: found.GetRevision(), Applied: found.GetApplied(),
		FallbackUsed: found.GetFallbackUsed(), Message: found.GetMessage(), Stale: found.GetStale(), Doubtful: found.GetDoubtful(),
		HitCount: int32(len(found.GetHits()))}, nil
}

// searching tells whether a procedure is a search, which may be answered while its tenant cannot
// be asked who may call.
func searching(procedure string) bool {
	return procedure == granaryv1connect.SearchServiceSearchProcedure || procedure == granaryv1connect.SearchServiceExplainSearchProcedure
}

// GiveFeedback implements the service.
func (s searches) GiveFeedback(ctx context.Context, req *v1.GiveFeedbackRequest) (*v1.GiveFeedbackResponse, error) {
	id, _, err := parseKnowledgeBase("knowledge_base", req.GetKnowledgeBase())
	if err != nil {
		return nil, err
	}
	reply, err := s.askKnowledgeBase(ctx, id, &nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_GiveFeedback{
		GiveFeedback: &nodev1.GiveFeedback{Feedback: req.GetFeedback()}}}, req.GetRequestId())
	if err != nil {
		return nil, err
	}
	if reply.GetFeedback() == nil {
		return nil, errReply
	}
	return &v1.GiveFeedbackResponse{Feedback: reply.GetFeedback()}, nil
}

// ListFeedback implements the service.
func (s searches) ListFeedback(ctx context.Context, req *v1.ListFeedbackRequest) (*v1.ListFeedbackResponse, error) {
	id, full, err := parseKnowledgeBase("knowledge_base", req.GetKnowledgeBase())
	if err != nil {
		return nil, err
	}
	req.KnowledgeBase = full
	reply, err := s.askKnowledgeBase(ctx, id, &nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_ListFeedback{ListFeedback: req}}, "")
	if err != nil {
		return nil, err
	}
	if reply.GetFeedbackList() == nil {
		return nil, errReply
	}
	return reply.GetFeedbackList(), nil
}
