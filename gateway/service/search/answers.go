package search

import (
	"context"

	"granary.dev/granary/gateway/evidence"
	"granary.dev/granary/gateway/inprocess"
	"granary.dev/granary/gateway/rpc"
	"granary.dev/granary/internal/domain/apierror"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	v1 "granary.dev/granary/proto/gen/granary/v1"
	"granary.dev/granary/proto/gen/granary/v1/granaryv1connect"
)

// Answerer is the LLM. Each method adds the tokens that it used to a [TokenUsage], also if it fails. An error of a
// callback is returned as it is; others are a *apierror.Error, or the context's.
type Answerer interface {
	// Budget returns how much text the LLM reads.
	Budget() evidence.Budget
	// Plan derives the queries to search for in addition to the question.
	Plan(ctx context.Context, req *v1.AskRequest, used *TokenUsage) QueryPlan
	// SQLWriter returns a function that asks the LLM for a query over tables, and reports its failures to e.
	SQLWriter(ctx context.Context, req *v1.AskRequest, e *evidence.Evidence, used *TokenUsage) evidence.SQLWriter
	// Research lets the LLM call tools, and keeps the evidence that it chose.
	Research(ctx context.Context, req *v1.AskRequest, r *evidence.Research, used *TokenUsage) error
	// Answer calls tell with each statement as soon as it is complete.
	Answer(
		ctx context.Context,
		req *v1.AskRequest,
		e *evidence.Evidence,
		used *TokenUsage,
		tell func(*v1.AnswerStatement) error,
	) (*v1.AnswerEnd, error)
}

// QueryPlan lists search queries.
type QueryPlan struct {
	Queries    []string
	Standalone string // the question as the LLM rewrote it, or ""
	Intent     evidence.Intent
	Note       string // says why rules wrote the queries in place of the LLM, or ""
}

// answers serves granary.v1.AskService.
type answers struct{ *base }

// Ask implements the service.
func (s answers) Ask(ctx context.Context, req *v1.AskRequest, stream granaryv1connect.AskServiceAskServerStream) error {
	client := rpc.ConnectionOf(ctx)
	if _, _, _, ok := inprocess.Caller(ctx); ok {
		client = rpc.Connection{} // the adapter manages its connection's deadlines
	}
	client.Streaming()
	send := func(m *v1.AskResponse) error { return client.Send(func() error { return stream.Send(m) }) }
	return s.ask(ctx, req, send)
}

// ask admits a question, and answers it.
func (s answers) ask(ctx context.Context, req *v1.AskRequest, send func(*v1.AskResponse) error) error {
	id, err := normalizeTargets(&v1.SearchRequest{
		KnowledgeBase:  req.GetKnowledgeBase(),
		KnowledgeBases: req.GetKnowledgeBases(),
	})
	if err != nil {
		return err
	}
	if _, err := evidence.Now(req); err != nil {
		return err
	}
	if err := conversations(s).checkConversationID(ctx, req); err != nil {
		return err
	}

	llm, err := s.chooseLLM(ctx)
	if err != nil {
		return err
	}
	if llm.Answerer == nil {
		return s.noAnswers(ctx, id)
	}

	stored, readable, err := s.applyAssistant(ctx, req)
	if err != nil {
		return err
	}
	if reply := courtesyReply(req.GetQuestion()); reply != "" && readable {
		return s.sendCourtesy(ctx, req, reply, send)
	}

	respond := func(ctx context.Context, run *backgroundRun, send func(*v1.AskResponse) error) error {
		done, err := s.admit(ctx, req, send)
		if err != nil {
			return err
		}
		defer done()
		return s.answer(ctx, llm, req, stored, run, send)
	}
	if req.GetBackground() {
		return s.respondInBackground(ctx, req, send, respond)
	}
	return respond(ctx, nil, send)
}

// noAnswers returns ANSWERS_NOT_CONFIGURED to callers who may see the knowledge base, and NOT_FOUND to others.
func (s answers) noAnswers(ctx context.Context, id string) error {
	if _, err := s.AskKnowledgeBase(
		ctx,
		id,
		&nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_Get{Get: &v1.GetKnowledgeBaseRequest{Name: id}}},
		"",
	); err != nil {
		return err
	}

	fix := `A tenant admin can connect one in the console or with "granary llm set", or an operator can set`
	if s.cfg.TenantLLMs == nil {
		fix = "An operator can set"
	}
	return apierror.Errorf(apierror.CodeFailedPrecondition, apierror.ReasonAnswersNotConfigured,
		"No LLM is configured. %s answers.provider and answers.model. Search works without an LLM.", fix).
		With("setting", "answers.provider")
}
