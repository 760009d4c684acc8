package answers

import (
	"context"
	"slices"
	"time"

	"granary.dev/granary/gateway/answering"
	"granary.dev/granary/gateway/caller"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/storeapi"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// answer sends the steps, the passages, the statements and the end, and charges the tokens.
func (s answers) answer(
	ctx context.Context,
	llm chosenLLM,
	job *answering.Job,
	run *backgroundRun,
	send func(*v1.AskResponse) error,
) error {
	req := job.Request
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

	if req.GetProgress() {
		ctx, send = repeatProgress(ctx, req.GetQuestion(), send)
	}

	began := time.Now()
	job.Backend, job.LLM, job.Used = toolAPI{s.base, req.GetAsUser()}, llm.LLM, used
	end, err := s.write(ctx, job, run, send)
	s.chargeTokens(ctx, llm, used)
	if err != nil {
		return err
	}

	s.cfg.OnConsumption.Record(caller.FromContext(ctx).Principal.Tenant, began, storeapi.MeterAnswers, 1)
	return send(end)
}

// write sends all but the end of an answer, and stores it.
func (s answers) write(
	ctx context.Context,
	job *answering.Job,
	run *backgroundRun,
	send func(*v1.AskResponse) error,
) (end *v1.AskResponse, _ error) {
	req := job.Request
	if req.GetTask() {
		return writeTask(ctx, job, send)
	}

	stream := &answerStream{
		answers: s,
		req:     req,
		run:     run,
		send:    send,
		log:     req.GetAnnouncedLog(),
		turn:    newTurn(req.GetQuestion()),

		ownFiles: job.Attachments.Files,
		attached: &job.Attachments,
	}
	defer func() { stream.saved.replacement.rollBack(ctx) }()
	if err := stream.open(ctx); err != nil {
		return nil, err
	}

	release, err := stream.recallAttachments(ctx)
	if err != nil {
		return nil, err
	}
	defer release()

	// An earlier answer may quote a file that is gone by now.
	hasFiles := len(job.Attachments.Files)+len(job.Attachments.Gaps) > 0
	stream.turn.Private = hasFiles || slices.ContainsFunc(stream.history, storedTurn.isPrivate)
	stream.saved.isPrivate = stream.turn.Private

	req.History, job.Cited = earlierTurns(stream.history)
	job.Listener = stream
	result, err := job.Run(ctx)
	if err != nil {
		stream.recordQuestion(ctx, result)
		return nil, err
	}

	// Storing comes last, because it drops the passages that are not cited.
	result.End.StandaloneQuestion = stream.standaloneQuestion(result)
	token := stream.offerForReview(ctx, result)
	stream.recordQuestion(ctx, result)
	stream.store(ctx, result.End)
	return &v1.AskResponse{Item: &v1.AskResponse_End{End: result.End}, AnswerToken: token}, nil
}

// earlierTurns returns the turns that the LLM reads, and the passages that the last of them cites.
func earlierTurns(history []storedTurn) (turns []*v1.Turn, cited []answering.Citation) {
	for _, t := range history {
		if answering.CourtesyReply(t.Question) == "" { // a follow-up refers to the question before a thanks
			turns = append(turns, &v1.Turn{Question: t.Question, Answer: t.Answer})
			cited = t.Passages
		}
	}
	return turns, cited
}
