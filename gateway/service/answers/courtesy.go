package answers

import (
	"context"
	"slices"
	"strings"

	"github.com/google/uuid"
	"google.golang.org/protobuf/types/known/timestamppb"

	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// sendCourtesy streams a reply in the form of an answer. gaps name the attachments that were left out.
func (s answers) sendCourtesy(
	ctx context.Context,
	req *v1.AskRequest,
	reply string,
	gaps []string,
	send func(*v1.AskResponse) error,
) error {
	first := &v1.AskResponse{Item: &v1.AskResponse_Found{Found: &v1.SearchResponse{}}}
	said, end := &v1.AnswerStatement{Text: reply}, &v1.AnswerEnd{Outcome: v1.AnswerOutcome_ANSWER_OUTCOME_COURTESY}
	end.Message, end.Partial = strings.Join(gaps, " "), len(gaps) > 0

	turns, err := s.loadConversation(ctx, req)
	if err != nil {
		return err
	}
	saved, err := conversations(s).saveQuestion(ctx, req, nil, nil)
	if err != nil {
		saved.replacement.rollBack(ctx)
		return err
	}

	whole := &v1.GetAnswerResponse{
		Found:      first.GetFound(),
		Statements: []*v1.AnswerStatement{said},
		End:        end,
		ClientData: req.GetClientData(),
		CreateTime: timestamppb.Now(),
	}
	conversations(s).saveAnswer(ctx, saved, whole, map[string]int64{})
	if req.GetStore() {
		first.AnswerId = uuid.NewString()
		if s.storeConversation(ctx, req, first.GetAnswerId(), append(turns, newTurn(req.GetQuestion()))) {
			s.storeWhole(ctx, req, first.GetAnswerId(), whole, map[string]int64{})
		}
	}

	first.TurnId = saved.turnID()
	messages := []*v1.AskResponse{
		first,
		{Item: &v1.AskResponse_Statement{Statement: said}},
		{Item: &v1.AskResponse_End{End: end}},
	}
	if req.GetBackground() {
		messages = slices.Insert(messages, 0, &v1.AskResponse{TurnId: saved.turnID()})
	}
	for _, m := range messages {
		if err := send(m); err != nil {
			return err
		}
	}
	return nil
}
