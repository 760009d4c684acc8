package answers

import (
	"context"

	"connectrpc.com/connect/v2"

	"granary.dev/granary/gateway/answering"
	"granary.dev/granary/gateway/service"
	"granary.dev/granary/internal/domain/storeapi"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	v1 "granary.dev/granary/proto/gen/granary/v1"
	"granary.dev/granary/proto/gen/granary/v1/granaryv1connect"
)

// Searcher searches as the caller of a context. search.Searcher documents its methods.
type Searcher interface {
	Search(ctx context.Context, req *v1.SearchRequest) (*v1.SearchResponse, error)
	SearchQuestion(ctx context.Context, req *v1.SearchRequest) (*v1.SearchResponse, error)
	SearchDerived(ctx context.Context, req *v1.SearchRequest) (*v1.SearchResponse, error)
	ListFacets(ctx context.Context, req *v1.ListFacetsRequest) (*v1.ListFacetsResponse, error)
	FindTables(ctx context.Context, call *nodev1.ListTables) (*v1.ListTablesResponse, error)
	RunSQL(ctx context.Context, req *v1.QueryTablesRequest) (*v1.QueryTablesResponse, error)
}

// Config is what the services need besides the backend. The gateway's Config documents the fields.
type Config struct {
	Searcher      Searcher
	Answers       *answering.LLM
	TenantLLMs    TenantLLMs
	AnswersAtOnce int
	OnConsumption storeapi.ConsumptionFunc
	Conversations service.Conversations

	ParseAttachment AttachmentParser
	AttachedTables  AttachedTables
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

// Register adds the services to the server of tenants, and returns what feedback and tests of answers need of them.
func Register(s *connect.Server, backend *service.Backend, cfg Config) ForSearch {
	b := &base{
		Backend:           backend,
		cfg:               cfg,
		answerQueue:       answerQueue{slots: cfg.AnswersAtOnce},
		backgroundAnswers: callLimit{what: "answers in progress"},
		turnWatches:       callLimit{what: "open calls of WatchTurn"},
	}

	granaryv1connect.RegisterAskServiceHandler(s, answers{b})
	granaryv1connect.RegisterLlmServiceHandler(s, llms{b})
	granaryv1connect.RegisterConversationServiceHandler(s, conversations{b})
	return ForSearch{b}
}
