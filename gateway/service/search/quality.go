package search

import (
	"context"

	"granary.dev/granary/gateway/service"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// qualities serves granary.v1.QualityService.
type qualities struct {
	Searcher
	Inbox
	answers Answers
}

// GetAnalytics implements the service.
func (s qualities) GetAnalytics(ctx context.Context, req *v1.GetAnalyticsRequest) (*v1.GetAnalyticsResponse, error) {
	return service.Forward(ctx, s.Backend, req, "", (*nodev1.KnowledgeBaseReply).GetAnalytics,
		&nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_GetAnalytics{GetAnalytics: req}})
}

// ListUnansweredQuestions implements the service.
func (s qualities) ListUnansweredQuestions(
	ctx context.Context,
	req *v1.ListUnansweredQuestionsRequest,
) (*v1.ListUnansweredQuestionsResponse, error) {
	return service.Forward(ctx, s.Backend, req, "", (*nodev1.KnowledgeBaseReply).GetUnanswered,
		&nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_ListUnanswered{ListUnanswered: req}})
}

// ListFrequentQueries implements the service.
func (s qualities) ListFrequentQueries(
	ctx context.Context,
	req *v1.ListFrequentQueriesRequest,
) (*v1.ListFrequentQueriesResponse, error) {
	return service.Forward(ctx, s.Backend, req, "", (*nodev1.KnowledgeBaseReply).GetFrequent,
		&nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_ListFrequent{ListFrequent: req}})
}

// DeleteUnansweredQuestions implements the service.
func (s qualities) DeleteUnansweredQuestions(
	ctx context.Context,
	req *v1.DeleteUnansweredQuestionsRequest,
) (*v1.DeleteUnansweredQuestionsResponse, error) {
	_, err := service.Forward(ctx, s.Backend, req, "", (*nodev1.KnowledgeBaseReply).GetDone,
		&nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_DeleteUnanswered{DeleteUnanswered: req}})
	return &v1.DeleteUnansweredQuestionsResponse{}, err
}

// ListTestQuestions implements the service.
func (s qualities) ListTestQuestions(
	ctx context.Context,
	req *v1.ListTestQuestionsRequest,
) (*v1.ListTestQuestionsResponse, error) {
	return service.Forward(ctx, s.Backend, req, "", (*nodev1.KnowledgeBaseReply).GetTestQuestions,
		&nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_ListTestQuestions{ListTestQuestions: req}})
}

// SuggestTestQuestions implements the service.
func (s qualities) SuggestTestQuestions(
	ctx context.Context,
	req *v1.SuggestTestQuestionsRequest,
) (*v1.SuggestTestQuestionsResponse, error) {
	set, err := service.Forward(ctx, s.Backend, req, "", (*nodev1.KnowledgeBaseReply).GetTestQuestions,
		&nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_SuggestTestQuestions{SuggestTestQuestions: req}})
	return &v1.SuggestTestQuestionsResponse{Questions: set.GetQuestions()}, err
}

// SetTestQuestions implements the service.
func (s qualities) SetTestQuestions(
	ctx context.Context,
	req *v1.SetTestQuestionsRequest,
) (*v1.SetTestQuestionsResponse, error) {
	set, err := service.Forward(
		ctx,
		s.Backend,
		req,
		req.GetRequestId(),
		(*nodev1.KnowledgeBaseReply).GetTestQuestions,
		&nodev1.KnowledgeBaseCall{
			Operation: &nodev1.KnowledgeBaseCall_SetTestQuestions{
				SetTestQuestions: &nodev1.SetTestQuestions{Questions: req.GetQuestions()},
			},
		},
	)
	return &v1.SetTestQuestionsResponse{Questions: set.GetQuestions()}, err
}

// DeleteTestQuestions implements the service.
func (s qualities) DeleteTestQuestions(
	ctx context.Context,
	req *v1.DeleteTestQuestionsRequest,
) (*v1.DeleteTestQuestionsResponse, error) {
	_, err := service.Forward(ctx, s.Backend, req, req.GetRequestId(), (*nodev1.KnowledgeBaseReply).GetDone,
		&nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_DeleteTestQuestions{DeleteTestQuestions: req}})
	return &v1.DeleteTestQuestionsResponse{}, err
}

// ListTestRuns implements the service.
func (s qualities) ListTestRuns(ctx context.Context, req *v1.ListTestRunsRequest) (*v1.ListTestRunsResponse, error) {
	return service.Forward(ctx, s.Backend, req, "", (*nodev1.KnowledgeBaseReply).GetTestRuns,
		&nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_ListTestRuns{ListTestRuns: req}})
}

// GetTestRun implements the service.
func (s qualities) GetTestRun(ctx context.Context, req *v1.GetTestRunRequest) (*v1.GetTestRunResponse, error) {
	run, err := service.Forward(ctx, s.Backend, req, "", (*nodev1.KnowledgeBaseReply).GetTestRun,
		&nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_GetTestRun{GetTestRun: req}})
	return &v1.GetTestRunResponse{Run: run}, err
}
