package search

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/google/uuid"

	"granary.dev/granary/gateway/caller"
	"granary.dev/granary/gateway/inprocess"
	"granary.dev/granary/gateway/rpc"
	"granary.dev/granary/internal/domain/kb"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	v1 "granary.dev/granary/proto/gen/granary/v1"
	"granary.dev/granary/proto/gen/granary/v1/granaryv1connect"
)

// Answerer writes answers from what a search found.
type Answerer interface {
	// Plan derives the queries to search for in addition to the question.
	Plan(ctx context.Context, req *v1.AskRequest) QueryPlan
	// Answer tells each statement as soon as it is whole, with the hits that it rests on, from
	// 1. An error of tell ends the answer, and is returned; others are a *kb.Error, or the
	// context's.
	Answer(ctx context.Context, req *v1.AskRequest, hits []*v1.Hit, tell func(text string, hits []int) error) (*v1.AnswerEnd, error)
}

// QueryPlan lists search queries, and the tokens that an LLM used to write them.
type QueryPlan struct {
	Queries                   []string
	InputTokens, OutputTokens int64
}

// answers serves granary.v1.AskService.
type answers struct{ *base }

// Ask implements the service.
func (s answers) Ask(ctx context.Context, req *v1.AskRequest, stream granaryv1connect.AskServiceAskServerStream) error {
	client := rpc.ConnectionOf(ctx)
	if _, _, _, ok := inprocess.Caller(ctx); ok {
		client = rpc.Connection{} // it is another protocol's, which knows when it writes
	}
	client.Streaming()
	send := func(m *v1.AskResponse) error { return client.Send(func() error { return stream.Send(m) }) }

	id, err := normalizeTargets(&v1.SearchRequest{KnowledgeBase: req.GetKnowledgeBase(), KnowledgeBases: req.GetKnowledgeBases()})
	if err != nil {
		return err
	}
	if s.cfg.Answers == nil {
		return s.noAnswers(ctx, id)
	}
	c := caller.FromContext(ctx)
	if user := c.EndUser(); user != "" {
		done, err := s.answering.acquire(c.Principal.Tenant+"/"+user, "This end user", (s.cfg.AnswersAtOnce+1)/2)
		if err != nil {
			return err
		}
		defer done()
	}
	done, err := s.answering.acquire(c.Principal.Tenant, "Your tenant", s.cfg.AnswersAtOnce)
	if err != nil {
		return err
	}
	defer done()
	return s.answer(ctx, req, send)
}

// answer retrieves passages, and sends them, the statements and the end.
func (s answers) answer(ctx context.Context, req *v1.AskRequest, send func(*v1.AskResponse) error) error {
	turn := newTurn(req.GetQuestion())
	r, err := s.retrieve(ctx, req)
	if err != nil {
		return err
	}
	first := &v1.AskResponse{Item: &v1.AskResponse_Found{Found: r.found}, Queries: append([]string{req.GetQuestion()}, r.plan.Queries...)}
	if req.GetStore() {
		first.AnswerId = uuid.NewString()
	}
	if err := send(first); err != nil {
		return err
	}
	end := &v1.AnswerEnd{Outcome: v1.AnswerOutcome_ANSWER_OUTCOME_NOT_FOUND, Message: "No relevant passages were found."}
	if hits := r.found.GetHits(); len(hits) > 0 {
		end, err = s.cfg.Answers.Answer(ctx, req, hits, func(text string, cited []int) error {
			said := statement(text, cited, hits)
			turn.add(said)
			return send(&v1.AskResponse{Item: &v1.AskResponse_Statement{Statement: said}})
		})
		if err != nil {
			return err
		}
	}
	end.InputTokens += r.plan.InputTokens
	end.OutputTokens += r.plan.OutputTokens
	if req.GetStore() {
		s.storeConversation(ctx, req, first.GetAnswerId(), append(r.history, turn))
	}
	return send(&v1.AskResponse{Item: &v1.AskResponse_End{End: end}})
}

// noAnswers returns ANSWERS_NOT_CONFIGURED to callers who may see the knowledge base, and NOT_FOUND to others.
func (s answers) noAnswers(ctx context.Context, id string) error {
	if _, err := s.AskKnowledgeBase(ctx, id, &nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_Get{Get: &v1.GetKnowledgeBaseRequest{Name: id}}}, ""); err != nil {
		return err
	}
	return kb.Errorf(kb.CodeFailedPrecondition, kb.ReasonAnswersNotConfigured,
		"No LLM is configured, so this server cannot generate answers. Ask an operator to set answers.provider and answers.model, or use Search to retrieve passages.").
		With("setting", "answers.provider")
}

// statement returns a statement with the citations of the hits that it names.
func statement(text string, named []int, hits []*v1.Hit) *v1.AnswerStatement {
	out := &v1.AnswerStatement{Text: text, Uncited: len(named) == 0}
	for _, n := range named {
		h := hits[n-1]
		out.Citations = append(out.Citations, &v1.Citation{Hit: int32(n), Document: h.GetDocument(), Version: h.GetVersion(),
			Start: h.GetStart(), End: h.GetEnd(), Page: h.GetPage()})
	}
	return out
}

// inflightLimiter limits the concurrent answers of each tenant and end user. The zero value is ready.
type inflightLimiter struct {
	mu       sync.Mutex
	inflight map[string]int
}

// acquire takes one of a key's slots, until done is called. who names the key in the error.
func (t *inflightLimiter) acquire(key, who string, most int) (done func(), err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if most > 0 && t.inflight[key] >= most {
		return nil, kb.Errorf(kb.CodeResourceExhausted, kb.ReasonAnswersBusy, "%s has reached this node's limit of %d concurrent answers. Retry when one has finished.", who, most).
			With("limit", fmt.Sprint(most)).After(time.Second)
	}
	if t.inflight == nil {
		t.inflight = make(map[string]int)
	}
	t.inflight[key]++
	return func() {
		t.mu.Lock()
		defer t.mu.Unlock()
		if t.inflight[key]--; t.inflight[key] == 0 {
			delete(t.inflight, key)
		}
	}, nil
}
