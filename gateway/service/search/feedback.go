package search

import (
	"context"
	"slices"

	"google.golang.org/protobuf/proto"

	"granary.dev/granary/gateway/rpc"
	"granary.dev/granary/gateway/service"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/chathistory"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// GiveFeedback implements the service.
func (s searches) GiveFeedback(ctx context.Context, req *v1.GiveFeedbackRequest) (*v1.GiveFeedbackResponse, error) {
	id, _, err := rpc.ParseKnowledgeBase("knowledge_base", req.GetKnowledgeBase())
	if err != nil {
		return nil, err
	}

	// The answer is checked first, so that a refusal records nothing.
	var shared chathistory.Turn
	if req.GetShareAnswer() != nil {
		if shared, err = s.answers.FindAnsweredTurn(ctx, req.GetShareAnswer()); err != nil {
			return nil, err
		}
	}
	record := s.answers.OpenToken(ctx, req.GetAnswerToken())
	if record == nil && req.GetShareAnswerToken() {
		return nil, apierror.Errorf(
			apierror.CodeNotFound,
			apierror.ReasonAnswerNotFound,
			"The answer cannot be shared, because it is not yours or is over 24 hours old. Send the feedback without it.",
		)
	}

	give := &nodev1.KnowledgeBaseCall_GiveFeedback{GiveFeedback: &nodev1.GiveFeedback{Feedback: req.GetFeedback()}}
	reply, err := s.AskKnowledgeBase(ctx, id, &nodev1.KnowledgeBaseCall{Operation: give}, req.GetRequestId())
	if err := rpc.Check(reply.GetFeedback(), err); err != nil {
		return nil, err
	}
	given := proto.CloneOf(reply.GetFeedback()) // the grain omits the texts, because it stores its reply
	given.Query, given.Comment = req.GetFeedback().GetQuery(), req.GetFeedback().GetComment()

	if shared != "" {
		if err := s.answers.Share(ctx, shared, id, given.GetId()); err != nil {
			return nil, err
		}
		given.AnswerShared = true
	}
	if record != nil {
		if !req.GetShareAnswerToken() {
			record.Question, record.Answer, record.Passages = "", nil, nil
		}
		if err := s.answers.Attach(ctx, *record, id, given.GetId()); err != nil {
			return nil, err
		}
	}
	return &v1.GiveFeedbackResponse{Feedback: given}, nil
}

// ListFeedback implements the service.
func (s searches) ListFeedback(ctx context.Context, req *v1.ListFeedbackRequest) (*v1.ListFeedbackResponse, error) {
	id, err := rpc.NormalizeKnowledgeBase("knowledge_base", &req.KnowledgeBase)
	if err != nil {
		return nil, err
	}
	page, err := s.listFeedback(ctx, id, req)
	if err != nil || len(page.GetFeedback()) == 0 {
		return page, err
	}

	var ids []string
	for _, f := range page.GetFeedback() {
		ids = append(ids, f.GetId())
	}
	shared, err := s.answers.FilterShared(ctx, id, ids)
	if err != nil {
		return nil, err
	}

	for _, f := range page.GetFeedback() {
		f.AnswerShared = slices.Contains(shared, f.GetId())
	}
	return page, nil
}

func (s Searcher) listFeedback(
	ctx context.Context,
	id string,
	req *v1.ListFeedbackRequest,
) (*v1.ListFeedbackResponse, error) {
	call := &nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_ListFeedback{ListFeedback: req}}
	reply, err := s.AskKnowledgeBase(ctx, id, call, "")
	return rpc.Result(reply.GetFeedbackList(), err)
}

// GetSharedAnswer implements the service.
func (s qualities) GetSharedAnswer(
	ctx context.Context,
	req *v1.GetSharedAnswerRequest,
) (*v1.GetSharedAnswerResponse, error) {
	id, name, err := rpc.ParseKnowledgeBase("knowledge_base", req.GetKnowledgeBase())
	if err != nil {
		return nil, err
	}

	// The knowledge base decides who may read its feedback.
	if _, err := s.listFeedback(ctx, id, &v1.ListFeedbackRequest{KnowledgeBase: name, PageSize: 1}); err != nil {
		return nil, err
	}

	var isReadable bool
	record, err := s.answers.SharedRecord(ctx, id, req.GetFeedbackId())
	if record != nil {
		isReadable, err = s.answers.NewSourceReader().MayRead(ctx, record)
	}
	if err != nil {
		return nil, err
	}
	if !isReadable {
		return nil, apierror.Errorf(apierror.CodeNotFound, apierror.ReasonAnswerNotFound,
			"The answer is not available. It was not shared, was deleted, or used a document that you may not read.")
	}

	answer, err := service.DecodeAnswer(record)
	if err != nil {
		return nil, err
	}

	// The headings of an attachment are part of its text.
	for _, h := range answer.GetFound().GetHits() {
		if h.GetAttachment() != "" {
			h.Headings = nil
		}
	}

	// The rest stays private: derived queries repeat earlier questions, and found lists the user's knowledge bases.
	return &v1.GetSharedAnswerResponse{
		Statements: answer.GetStatements(),
		Hits:       answer.GetFound().GetHits(),
		Outcome:    answer.GetEnd().GetOutcome(),
	}, nil
}
