package search

import (
	"context"

	"connectrpc.com/connect/v2"

	"granary.dev/granary/internal/domain/chathistory"
	v1 "granary.dev/granary/proto/gen/granary/v1"
	"granary.dev/granary/proto/gen/granary/v1/granaryv1connect"
)

// Answers writes answers for tests, and keeps those that users share with their feedback.
type Answers interface {
	// Ask admits a question, and answers it.
	Ask(ctx context.Context, req *v1.AskRequest, send func(*v1.AskResponse) error) error

	// FindAnsweredTurn returns one of the caller's turns, if they may read its answer.
	FindAnsweredTurn(ctx context.Context, name *v1.SharedTurn) (chathistory.Turn, error)
	// Share attaches the answer of a turn to feedback.
	Share(ctx context.Context, turn chathistory.Turn, knowledgeBase, feedbackID string) error
	// FilterShared returns the ids of the feedback that has an answer.
	FilterShared(ctx context.Context, knowledgeBase string, feedbackIDs []string) ([]string, error)
	// SharedAnswer returns that answer as JSON, or "" if there is none whose sources the caller may read.
	SharedAnswer(ctx context.Context, knowledgeBase, feedbackID string) (string, error)
}

// Register adds the services to the server of tenants.
func Register(s *connect.Server, searcher Searcher, answers Answers) {
	granaryv1connect.RegisterSearchServiceHandler(s, searches{searcher, answers})
	granaryv1connect.RegisterQualityServiceHandler(s, qualities{searcher, answers})
}
