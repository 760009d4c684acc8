package search

import (
	"context"

	"connectrpc.com/connect/v2"

	"granary.dev/granary/gateway/service/review"
	"granary.dev/granary/internal/domain/answerlog"
	"granary.dev/granary/internal/domain/chathistory"
	v1 "granary.dev/granary/proto/gen/granary/v1"
	"granary.dev/granary/proto/gen/granary/v1/granaryv1connect"
)

// Answers writes answers for tests, and keeps those that users share with their feedback.
type Answers interface {
	review.Answers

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

// Register adds the services to the server of tenants.
func Register(s *connect.Server, searcher Searcher, answers Answers, inbox review.Service) {
	granaryv1connect.RegisterSearchServiceHandler(s, searches{searcher, answers})
	granaryv1connect.RegisterQualityServiceHandler(s, qualities{searcher, inbox, answers})
}
