package search

import (
	"context"

	"connectrpc.com/connect/v2"

	"granary.dev/granary/gateway/answering"
	"granary.dev/granary/gateway/service"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/proto/gen/granary/v1/granaryv1connect"
)

// Config is what the services need besides the backend. The gateway's Config documents each field.
type Config struct {
	MultiSearcher MultiSearcher
	Answers       *answering.LLM
	TenantLLMs    TenantLLMs
	AnswersAtOnce int
	OnConsumption storeapi.ConsumptionFunc
	Conversations service.Conversations
	// Lifetime ends when the server stops serving, and with it the answers that have outlived their callers.
	Lifetime context.Context
}

// base is embedded in each service.
type base struct {
	*service.Backend
	cfg         Config
	answerQueue answerQueue

	backgroundAnswers, turnWatches callLimit
}

// Register adds the services to the server of tenants.
func Register(s *connect.Server, backend *service.Backend, cfg Config) {
	b := &base{
		Backend:           backend,
		cfg:               cfg,
		answerQueue:       answerQueue{slots: cfg.AnswersAtOnce},
		backgroundAnswers: callLimit{what: "answers in progress"},
		turnWatches:       callLimit{what: "open calls of WatchTurn"},
	}

	granaryv1connect.RegisterSearchServiceHandler(s, searches{b})
	granaryv1connect.RegisterAskServiceHandler(s, answers{b})
	granaryv1connect.RegisterLlmServiceHandler(s, llms{b})
	granaryv1connect.RegisterConversationServiceHandler(s, conversations{b})
	granaryv1connect.RegisterQualityServiceHandler(s, qualities{b})
}
