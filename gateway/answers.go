package gateway

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"time"

	"granary.dev/granary/gateway/inside"
	"granary.dev/granary/internal/domain/kb"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	v1 "granary.dev/granary/proto/gen/granary/v1"
	"granary.dev/granary/proto/gen/granary/v1/granaryv1connect"
)

// Answerer writes answers from what a search found.
type Answerer interface {
	// Answer tells each statement as soon as it is whole, with the hits that it rests on, from
	// 1. An error of tell ends the answer, and is returned; others are a *kb.Error, or the
	// context's.
	Answer(ctx context.Context, req *v1.AskRequest, hits []*v1.Hit, tell func(text string, hits []int) error) (*v1.AnswerEnd, error)
}

// longestBefore is how much of the question before is searched for with the next one.
const longestBefore = 1000

// asking serves granary.v1.AskService.
type asking struct{ *Gateway }

// Ask implements the service.
func (s asking) Ask(ctx context.Context, req *v1.AskRequest, stream granaryv1connect.AskServiceAskServerStream) error {
	client := connectionOf(ctx)
	if _, _, _, ok := inside.Caller(ctx); ok {
		client = connection{} // it is another protocol's, which knows when it writes
	}
	client.streaming()
	send := func(m *v1.AskResponse) error { return client.send(func() error { return stream.Send(m) }) }

	id, _, err := parseKnowledgeBase("knowledge_base", req.GetKnowledgeBase())
	if err != nil {
		return err
	}
	if s.cfg.Answers == nil {
		return s.noAnswers(ctx, id)
	}
	done, err := s.answering.take(callOf(ctx).principal.Tenant, s.cfg.AnswersAtOnce)
	if err != nil {
		return err
	}
	defer done()
	found, err := s.retrieve(ctx, req)
	if err != nil {
		return err
	}
	if err := send(&v1.AskResponse{Item: &v1.AskResponse_Found{Found: found}}); err != nil {
		return err
	}
	end := nothingFound(found, req.GetAllowDoubtful())
	if end == nil {
		end, err = s.cfg.Answers.Answer(ctx, req, found.GetHits(), func(text string, hits []int) error {
			return send(&v1.AskResponse{Item: &v1.AskResponse_Statement{Statement: statement(text, hits, found.GetHits())}})
		})
		if err != nil {
			return err
		}
	}
	return send(&v1.AskResponse{Item: &v1.AskResponse_End{End: end}})
}

// noAnswers is what callers hear who may see the knowledge base; to others there is none.
func (s asking) noAnswers(ctx context.Context, id string) error {
	if _, err := s.askKnowledgeBase(ctx, id, &nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_Get{Get: &v1.GetKnowledgeBaseRequest{Name: id}}}, ""); err != nil {
		return err
	}
	return kb.Errorf(kb.CodeFailedPrecondition, kb.ReasonAnswersNotConfigured,
		"No LLM is configured, so this server cannot generate answers. Ask an operator to set answers.provider and answers.model, or use Search to retrieve passages.").
		With("setting", "answers.provider")
}

// retrieve finds what the question is answered from. A question that goes on with the one
// before may have no word of what it is about, so both together are searched for, too.
func (s asking) retrieve(ctx context.Context, req *v1.AskRequest) (*v1.SearchResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, defaultUnaryTime)
	defer cancel()
	search := func(query string) (*v1.SearchResponse, error) {
		return searches(s).Search(ctx, &v1.SearchRequest{KnowledgeBase: req.GetKnowledgeBase(), Query: query,
			Retrieval: req.GetRetrieval(), Filter: req.GetFilter(), MinRevision: req.GetMinRevision(), AsOfRevision: req.GetAsOfRevision(), AsUser: req.GetAsUser()})
	}
	found, err := search(req.GetQuestion())
	if err != nil || len(req.GetHistory()) == 0 {
		return found, err
	}
	before := req.GetHistory()[len(req.GetHistory())-1].GetQuestion()
	if strings.TrimSpace(before) == "" {
		return found, nil
	}
	before = strings.ToValidUTF8(before[max(0, len(before)-longestBefore):], "")
	more, err := search(before + "\n" + req.GetQuestion())
	if err != nil {
		return nil, err
	}
	found.Hits = merged(found.GetHits(), more.GetHits())
	found.Doubtful = found.GetDoubtful() && more.GetDoubtful()
	return found, nil
}

// merged takes hits from both in turn, and as many as the longer one has.
func merged(a, b []*v1.Hit) []*v1.Hit {
	most := max(len(a), len(b))
	seen := make(map[string]bool, most)
	out := make([]*v1.Hit, 0, most)
	for i := range most {
		for _, hits := range [][]*v1.Hit{a, b} {
			if i >= len(hits) || len(out) == most {
				continue
			}
			if place := fmt.Sprint(hits[i].GetDocument(), " ", hits[i].GetChunk()); !seen[place] {
				seen[place] = true
				out = append(out, hits[i])
			}
		}
	}
	return out
}

// nothingFound is the end when there is nothing to answer from; nil when there is.
func nothingFound(found *v1.SearchResponse, doubtful bool) *v1.AnswerEnd {
	switch {
	case len(found.GetHits()) == 0:
		return &v1.AnswerEnd{Outcome: v1.AnswerOutcome_ANSWER_OUTCOME_NOT_FOUND, Message: "No relevant passages were found."}
	case found.GetDoubtful() && !doubtful:
		return &v1.AnswerEnd{Outcome: v1.AnswerOutcome_ANSWER_OUTCOME_NOT_FOUND, Message: "Only low-confidence passages were found."}
	}
	return nil
}

// statement names the places in documents that a statement rests on.
func statement(text string, named []int, hits []*v1.Hit) *v1.AnswerStatement {
	out := &v1.AnswerStatement{Text: text, Uncited: len(named) == 0}
	for _, n := range named {
		h := hits[n-1]
		out.Citations = append(out.Citations, &v1.Citation{Hit: int32(n), Document: h.GetDocument(), Version: h.GetVersion(),
			Start: h.GetStart(), End: h.GetEnd(), Page: h.GetPage()})
	}
	return out
}

// turns counts what tenants have under way. The zero value is ready.
type turns struct {
	mu       sync.Mutex
	underway map[string]int
}

// take takes one of a tenant's turns, which ends when done is called.
func (t *turns) take(tenant string, most int) (done func(), err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if most > 0 && t.underway[tenant] >= most {
		return nil, kb.Errorf(kb.CodeResourceExhausted, kb.ReasonAnswersBusy, "Your tenant has reached this node's limit of %d concurrent answers. Retry when one has finished.", most).
			With("limit", fmt.Sprint(most)).After(time.Second)
	}
	if t.underway == nil {
		t.underway = make(map[string]int)
	}
	t.underway[tenant]++
	return func() {
		t.mu.Lock()
		defer t.mu.Unlock()
		if t.underway[tenant]--; t.underway[tenant] == 0 {
			delete(t.underway, tenant)
		}
	}, nil
}
