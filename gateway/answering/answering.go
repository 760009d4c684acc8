// Package answering takes a question to its answer in stages: plan, retrieve, assemble, generate and check.
//
// Authority: it decides what the LLM reads. It reads as the caller of Ask, and stores nothing.
//
// Invariants:
//   - Every passage is from an attachment, or could have been found by the question's own search: the request's
//     knowledge bases, filter, user and revision apply to each.
//   - The caller gets a passage before the first statement that cites it, and its number never changes.
//   - A complete answer streams from its first citation, and costs no call for a second search.
package answering

import (
	"context"
	"time"

	"granary.dev/granary/gateway/answering/prompts"
	"granary.dev/granary/gateway/evidence"
	"granary.dev/granary/internal/llm"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// Backend reads as the caller.
type Backend interface {
	evidence.API
	AttachedTables

	// SearchQuestion returns the hits of the question itself, with their neighbours. Among several knowledge bases, it uses
	// the settings of the first that can answer, which it lists first.
	SearchQuestion(ctx context.Context, req *v1.SearchRequest) (*v1.SearchResponse, error)
	// SearchDerived does the same for a further query, with the settings of the first knowledge base.
	SearchDerived(ctx context.Context, req *v1.SearchRequest) (*v1.SearchResponse, error)

	// AdmitStep charges a step of research to the caller's rate limit.
	AdmitStep(ctx context.Context) error
	// Reauthenticate fails if the caller's credential has ended since the question arrived.
	Reauthenticate(ctx context.Context) error
}

// Listener receives an answer as it is written. An error ends the answer.
type Listener interface {
	Step(step *v1.ResearchStep) error
	// Assembled precedes each attempt of the LLM. A second context lists the sources of the first too.
	Assembled(ctx context.Context, c *Context) error
	// Found has the passages that the statements cite. It comes again, with more, only if the request allows that.
	Found(found *v1.SearchResponse, queries []string) error
	Statement(s *v1.AnswerStatement) error
}

// Job is one admitted question. [Job.Run] changes none of its fields but Used.
type Job struct {
	Request     *v1.AskRequest // whose history has all earlier turns
	Cited       []Citation     // by the last of those turns, if that is known
	Assistants  Assistants
	Attachments Attachments

	Backend  Backend
	LLM      *LLM
	Listener Listener
	Used     *llm.Usage
}

// Result is how an answer ended.
type Result struct {
	End         *v1.AnswerEnd
	FirstSearch *v1.SearchResponse // the only one that analytics have counted
	Standalone  string             // see [prompts.Plan]

	// LeavesPartOpen means that the answer says that the passages lack a part. End.Partial also reports limits and failures.
	LeavesPartOpen bool
}

// Run answers the question. After an error, the result has no End.
func (j *Job) Run(ctx context.Context) (Result, error) {
	defer func() { j.LLM.metrics.AddTokens(j.Used.Input, j.Used.Output) }()

	// The question is searched first, so that a request that may not search, or has a bad filter, costs no call of the LLM.
	first, err := j.searchQuestion(ctx)
	if err != nil {
		return Result{}, err
	}

	plan := j.LLM.Plan(ctx, j.question(""))
	result := Result{FirstSearch: first, Standalone: plan.Standalone}

	ranked, err := j.retrieve(ctx, first, plan.Queries)
	if err != nil {
		return result, err
	}

	assembled, err := j.assemble(ctx, plan, ranked, nil)
	if err != nil {
		return result, err
	}

	began := time.Now()
	written, err := j.answer(ctx, plan, assembled)
	if err != nil {
		return result, err
	}

	result.End, result.LeavesPartOpen = j.check(plan, written), written.isPartial
	j.LLM.metrics.Ended(result.End.GetOutcome(), time.Since(began))
	return result, nil
}

func (j *Job) question(instructions string) prompts.Question {
	now, _ := evidence.Now(j.Request) // Ask has rejected an invalid zone
	return prompts.Question{
		Text:         j.Request.GetQuestion(),
		History:      j.Request.GetHistory(),
		Attachments:  j.Attachments.outline(),
		Instructions: instructions,
		Style:        j.Request.GetStyle(),
		MaxTokens:    int(j.Request.GetMaxTokens()),
		Today:        now,
		Usage:        j.Used,
	}
}
