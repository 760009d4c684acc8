package answers

import (
	"context"

	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/chathistory"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// ForSearch implements search.Answers.
type ForSearch struct{ *base }

// Ask implements search.Answers.
func (s ForSearch) Ask(ctx context.Context, req *v1.AskRequest, send func(*v1.AskResponse) error) error {
	return answers(s).ask(ctx, req, send)
}

// FindAnsweredTurn implements search.Answers. A turn in progress is refused, since nobody can consent to text that
// is yet to be written.
func (s ForSearch) FindAnsweredTurn(ctx context.Context, name *v1.SharedTurn) (chathistory.Turn, error) {
	key, err := conversations(s).findTurn(ctx, name)
	if err != nil {
		return "", err
	}

	turn, err := conversations(s).readTurn(ctx, key)
	if err != nil {
		return "", err
	}
	if turn.GetAnswer() == nil || turn.GetInProgress() {
		return "", apierror.Errorf(apierror.CodeNotFound, apierror.ReasonAnswerNotFound,
			"The answer cannot be shared, because it is not saved in your conversations. Send the feedback without it.")
	}
	return key, nil
}

// Share implements search.Answers.
func (s ForSearch) Share(ctx context.Context, turn chathistory.Turn, knowledgeBase, feedbackID string) error {
	retention, err := s.retention(ctx)
	if err != nil {
		return err
	}
	return s.history(ctx).Share(ctx, turn, knowledgeBase, feedbackID, retention)
}

// FilterShared implements search.Answers.
func (s ForSearch) FilterShared(ctx context.Context, knowledgeBase string, feedbackIDs []string) ([]string, error) {
	if s.cfg.Conversations == nil {
		return nil, nil
	}
	return s.history(ctx).FilterShared(ctx, knowledgeBase, feedbackIDs)
}
