package search

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/google/uuid"
	"google.golang.org/protobuf/types/known/timestamppb"

	"granary.dev/granary/gateway/caller"
	"granary.dev/granary/gateway/evidence"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/storeapi"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// answer sends the steps, the passages, the statements and the end, and charges the tokens.
func (s answers) answer(
	ctx context.Context,
	llm chosenLLM,
	req *v1.AskRequest,
	stored instructions,
	run *backgroundRun,
	send func(*v1.AskResponse) error,
) error {
	if req.Research == nil && req.GetRetrieval() != nil {
		req.Research = req.GetRetrieval().Research
	}
	if p := caller.FromContext(ctx).Principal; p.Scoped && !p.Claims.GetScope().GetResearch() {
		if req.GetResearch() {
			return apierror.Errorf(apierror.CodePermissionDenied, apierror.ReasonResearchNotAllowed,
				"This credential does not allow research mode. Use a scoped token that was created with research.")
		}
		req.Research = new(false)
	}
	used, err := s.admitTokens(ctx, llm)
	if err != nil {
		return err
	}

	began := time.Now()
	end, err := s.write(ctx, llm, req, stored, used, run, send)
	s.chargeTokens(ctx, llm, used)
	if err != nil {
		return err
	}

	s.cfg.OnConsumption.Record(caller.FromContext(ctx).Principal.Tenant, began, storeapi.MeterAnswers, 1)
	return send(&v1.AskResponse{Item: &v1.AskResponse_End{End: end}})
}

// write sends all but the end of an answer.
func (s answers) write(
	ctx context.Context,
	llm Answerer,
	req *v1.AskRequest,
	stored instructions,
	used *TokenUsage,
	run *backgroundRun,
	send func(*v1.AskResponse) error,
) (*v1.AnswerEnd, error) {
	turn := newTurn(req.GetQuestion())
	saved, err := conversations(s).saveQuestion(ctx, req, run)
	if err != nil {
		return nil, err
	}
	r, err := s.retrieve(ctx, llm, req, saved.earlier, used)
	if err != nil {
		return nil, err
	}
	e := evidence.New(toolAPI{s.base, req.GetAsUser()}, req, r.found)
	e.Complete(ctx, cmp.Or(r.plan.Standalone, req.GetQuestion()), r.plan.Intent, llm.Budget())
	stored.apply(req, r.found, e.Hits)

	steps := 0
	if !e.Summary &&
		(req.GetResearch() || req.Research == nil && r.found.GetApplied().GetConfig().GetRetrieval().GetResearch()) {
		if steps, err = s.research(ctx, llm, req, e, used, send); err != nil {
			return nil, err
		}
	} else {
		question := cmp.Or(r.plan.Standalone, req.GetQuestion())
		e.Calculate(ctx, question, r.plan.Intent, llm.Budget(), llm.SQLWriter(ctx, req, e, used))
	}

	var sets map[string]int64
	if e.HasFacets && (req.GetStore() || saved.turn != "") {
		sets = s.documentSetsOf(ctx, req, r.found)
	}

	r.found.Hits = e.Hits
	first := &v1.AskResponse{
		Item:    &v1.AskResponse_Found{Found: r.found},
		Queries: append([]string{req.GetQuestion()}, r.plan.Queries...),
		TurnId:  saved.turnID(),
	}
	if req.GetStore() {
		first.AnswerId = uuid.NewString()
	}
	if err := send(first); err != nil {
		return nil, err
	}
	whole := &v1.GetAnswerResponse{
		Found:      r.found,
		Queries:    first.GetQueries(),
		ClientData: req.GetClientData(),
		CreateTime: timestamppb.New(turn.Asked),
	}
	end := &v1.AnswerEnd{
		Outcome: v1.AnswerOutcome_ANSWER_OUTCOME_NOT_FOUND,
		Message: "No relevant passages were found.",
	}
	sources := sourcesOf(e, sets, r.history)
	if len(e.Hits) > 0 {
		stored.apply(req, r.found, e.Hits) // research may have found the answer elsewhere
		end, err = llm.Answer(ctx, req, e, used, func(said *v1.AnswerStatement) error {
			turn.add(said)
			whole.Statements = append(whole.Statements, said)
			run.noteProgress(whole, sources)
			return send(&v1.AskResponse{Item: &v1.AskResponse_Statement{Statement: said}})
		})
		if err != nil {
			return nil, err
		}
	}
	end.InputTokens, end.OutputTokens, end.TokensEstimated = used.Input, used.Output, used.Estimated
	end.Research, end.StepCount = steps > 0, int32(steps)
	sentences := slices.Concat([]string{end.GetMessage()}, e.Gaps, e.Notes, []string{r.plan.Note})
	end.Message = strings.TrimSpace(strings.Join(sentences, " "))
	end.Partial = len(e.Gaps) > 0
	whole.End = end

	if end.GetOutcome() == v1.AnswerOutcome_ANSWER_OUTCOME_NOT_FOUND {
		s.recordDeclined(ctx, req.GetQuestion(), r.countedAsAnswered)
	}

	run.discardProgress()
	turn.dependOn(sources)
	if req.GetStore() && s.storeConversation(ctx, req, first.GetAnswerId(), append(r.history, turn)) {
		s.storeWhole(ctx, req, first.GetAnswerId(), whole, sources)
	}
	conversations(s).saveAnswer(ctx, saved, whole, sources)
	return end, nil
}

// research lets the LLM extend the evidence, and returns the number of steps.
func (s answers) research(
	ctx context.Context,
	llm Answerer,
	req *v1.AskRequest,
	e *evidence.Evidence,
	used *TokenUsage,
	send func(*v1.AskResponse) error,
) (int, error) {
	r, err := e.Research(s.Auth.AdmitStep, func(step *v1.ResearchStep) error {
		if !req.GetResearch() && !req.GetSteps() { // released clients take the first message for the hits
			return nil
		}
		return send(&v1.AskResponse{Item: &v1.AskResponse_Step{Step: step}})
	})
	if err != nil {
		return 0, err
	}
	if err = llm.Research(ctx, req, r, used); apierror.Is(err, apierror.ReasonCallLimit) {
		e.Gaps = append(e.Gaps, "Research stopped at the rate limit of API calls, so the answer may be incomplete.")
		err = nil
	}
	return r.Steps, cmp.Or(err, s.Auth.Reauthenticate(ctx))
}
