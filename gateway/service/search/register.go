package search

import (
	"context"

	"connectrpc.com/connect/v2"

	"granary.dev/granary/gateway/service"
	"granary.dev/granary/internal/domain/answerlog"
	"granary.dev/granary/internal/domain/chathistory"
	v1 "granary.dev/granary/proto/gen/granary/v1"
	"granary.dev/granary/proto/gen/granary/v1/granaryv1connect"
)

// Answers writes answers for tests, and keeps those that users share with their feedback.
type Answers interface {
	service.SharedAnswers

	// Ask admits a question, and answers it.
	Ask(ctx context.Context, req *v1.AskRequest, send func(*v1.AskResponse) error) error

	// FindAnsweredTurn returns one of the caller's turns, if they may read its answer.
	FindAnsweredTurn(ctx context.Context, name *v1.SharedTurn) (chathistory.Turn, error)
	// Share attaches the answer of a turn to feedback.
	Share(ctx context.Context, turn chathistory.Turn, knowledgeBase, feedbackID string) error

	// OpenToken returns the record in one of the caller's answer tokens, or nil if it is invalid or has expired.
	OpenToken(ctx context.Context, token string) *answerlog.Record
	// Attach keeps a record with feedback.
	Attach(ctx context.Context, r answerlog.Record, knowledgeBase, feedbackID string) error
}

// Inbox has the methods of the quality service with which editors review answers.
type Inbox interface {
	ListReviewItems(ctx context.Context, req *v1.ListReviewItemsRequest) (*v1.ListReviewItemsResponse, error)
	GetReviewItem(ctx context.Context, req *v1.GetReviewItemRequest) (*v1.GetReviewItemResponse, error)
	UpdateReviewItem(ctx context.Context, req *v1.UpdateReviewItemRequest) (*v1.UpdateReviewItemResponse, error)
	GetReviewSettings(ctx context.Context, req *v1.GetReviewSettingsRequest) (*v1.GetReviewSettingsResponse, error)
	UpdateReviewSettings(
		ctx context.Context,
		req *v1.UpdateReviewSettingsRequest,
	) (*v1.UpdateReviewSettingsResponse, error)
}

// Register adds the services to the server of tenants.
func Register(s *connect.Server, searcher Searcher, answers Answers, inbox Inbox) {
	granaryv1connect.RegisterSearchServiceHandler(s, searches{searcher, answers})
	granaryv1connect.RegisterQualityServiceHandler(s, qualities{searcher, inbox, answers})
}
