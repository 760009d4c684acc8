package answers

import (
	"context"
	"slices"

	"granary.dev/granary/gateway/answering"
	"granary.dev/granary/gateway/answering/prompts"
	"granary.dev/granary/gateway/caller"
	"granary.dev/granary/gateway/evidence"
	"granary.dev/granary/gateway/inprocess"
	"granary.dev/granary/gateway/rpc"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/fair"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	v1 "granary.dev/granary/proto/gen/granary/v1"
	"granary.dev/granary/proto/gen/granary/v1/granaryv1connect"
)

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
	id, err := rpc.NormalizeTargets(&v1.SearchRequest{
		KnowledgeBase:  req.GetKnowledgeBase(),
		KnowledgeBases: req.GetKnowledgeBases(),
	})
	if err != nil {
		return err
	}
	if len(req.GetKnowledgeBases()) == 0 {
		req.KnowledgeBase = rpc.KnowledgeBasesPrefix + id
	}
	if err := supplyQuestion(req); err != nil {
		return err
	}
	if _, err := evidence.Now(req); err != nil {
		return err
	}
	if err := checkTask(ctx, req); err != nil {
		return err
	}
	if err := conversations(s).checkConversationID(ctx, req); err != nil {
		return err
	}

	llm, err := s.chooseLLM(ctx)
	if err != nil {
		return err
	}
	if llm.LLM == nil {
		return s.noAnswers(ctx, id)
	}

	assistants, err := s.readAssistants(ctx, req)
	if err != nil {
		return err
	}

	// A caller who can read none of the knowledge bases gets no file parsed, and no task done.
	if (len(req.GetAttachments()) > 0 || req.GetTask()) && len(assistants) == 0 {
		if _, err := s.ReadAssistant(ctx, rpc.KnowledgeBasesPrefix+id); err != nil {
			return err
		}
	}

	// Front ends resend their files with a mere thanks, which needs no parsing unless they are to be kept.
	isKept := req.GetStore() || req.GetConversationId() != ""
	reply, hasFiles := answering.CourtesyReply(req.GetQuestion()), slices.ContainsFunc(req.GetAttachments(), isCurrent)
	if reply != "" && !hasFiles && !isKept {
		req.Attachments = nil
	}

	attached, err := s.takeAttachments(ctx, req, llm.LLM, send)
	if err != nil {
		return err
	}
	if hasFiles && attached.Own == 0 && req.GetQuestion() == prompts.FileQuestion {
		return s.sendCourtesy(ctx, req, nothingReadReply, attached.Gaps, send)
	}
	if reply != "" && len(assistants) > 0 && len(attached.Files) == 0 && !req.GetTask() {
		return s.sendCourtesy(ctx, req, reply, attached.Gaps, send)
	}

	req.AnnouncedLog = s.chooseLog(ctx, req)
	caller.FromContext(ctx).ForAnswer = true

	respond := func(ctx context.Context, run *backgroundRun, send func(*v1.AskResponse) error) error {
		done, err := s.admit(ctx, req, send)
		if err != nil {
			return err
		}
		defer done()

		ctx = fair.WithTenant(ctx, caller.FromContext(ctx).Principal.Tenant) // for the queue of the server's LLM
		return s.answer(
			ctx,
			llm,
			&answering.Job{Request: req, Assistants: assistants, Attachments: attached},
			run,
			send,
		)
	}
	if req.GetBackground() {
		return s.respondInBackground(ctx, req, attached.Files, backgroundTime(llm), send, respond)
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
