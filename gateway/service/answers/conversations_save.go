package answers

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"granary.dev/granary/gateway/rpc"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/attachment"
	"granary.dev/granary/internal/domain/chathistory"
	"granary.dev/granary/internal/domain/kb"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// maxSavedAnswerBytes bounds an answer with its citations and sources. A larger one is not saved.
const maxSavedAnswerBytes = 128 << 10

// savedQuestion is a turn of a saved conversation that waits for its answer.
type savedQuestion struct {
	turn      chathistory.Turn // "" if nothing was saved
	retention time.Duration
	earlier   []storedTurn // the turns that the LLM reads before it

	earlierKeys []chathistory.Turn // of all turns before it
	isPrivate   bool               // see [storedTurn.Private]

	replacement *pendingReplacement // nil unless it replaces turns
}

// turnID returns the id by which the API names the turn, or "" if nothing was saved.
func (q savedQuestion) turnID() string {
	if q.turn == "" {
		return ""
	}
	return q.turn.ID()
}

// checkConversationID rejects a request that cannot be saved in the conversation that it names.
func (s conversations) checkConversationID(ctx context.Context, req *v1.AskRequest) error {
	if req.GetConversationId() == "" {
		if req.GetBackground() {
			return rpc.Invalid(apierror.ReasonRequestInvalid, "background",
				"background requires conversation_id, under which the answer is saved.")
		}
		if req.GetReplaceTurnId() != "" {
			return rpc.Invalid(apierror.ReasonRequestInvalid, "replace_turn_id",
				"replace_turn_id requires the conversation_id of that turn.")
		}
		return nil
	}

	// Turns that the caller sends may quote documents that the answer would not be erased with.
	hasOtherTurns := len(req.GetHistory()) > 0 || req.GetPreviousAnswerId() != ""
	if hasOtherTurns || req.GetStore() || req.GetAsUser() != nil {
		return rpc.Invalid(apierror.ReasonRequestInvalid, "conversation_id",
			"conversation_id cannot be combined with history, previous_answer_id, store or as_user.")
	}

	if _, ok := s.historyOwner(ctx); !ok {
		return apierror.Errorf(apierror.CodeFailedPrecondition, apierror.ReasonConversationsDisabled,
			"Only a signed-in user can save conversations. With an API key or a scoped token, use store or history.")
	}
	if req.GetReplaceTurnId() != "" && !s.Allows(kb.FeatureConversationEdits) {
		return kb.UpgradeUnfinished()
	}
	return nil
}

// saveQuestion adds the question to the conversation that the request names, if any, unless its background run has done
// that. It comes before the search, so that a deletion at any later moment finds the turn.
func (s conversations) saveQuestion(
	ctx context.Context,
	req *v1.AskRequest,
	files []*attachment.File,
	run *backgroundRun,
) (out savedQuestion, err error) {
	switch {
	case req.GetConversationId() == "":
		return out, nil
	case run != nil:
		out = run.question
	default:
		if out, err = s.addQuestion(ctx, req, files, false); err != nil {
			return out, err
		}
	}

	ctx, cancel := context.WithTimeout(ctx, rpc.DefaultUnaryTime)
	defer cancel()
	if out.earlierKeys, err = s.listEarlierTurns(ctx, req, out.turn); err != nil {
		return out, err
	}
	out.earlier, err = s.readEarlierTurns(ctx, out.earlierKeys)
	return out, err
}

// addQuestion stores the question of a request, unless the disk is full.
func (s conversations) addQuestion(
	ctx context.Context,
	req *v1.AskRequest,
	files []*attachment.File,
	inProgress bool,
) (out savedQuestion, err error) {
	ctx, cancel := context.WithTimeout(ctx, rpc.DefaultUnaryTime)
	defer cancel()

	if out.retention, err = s.retention(ctx); err != nil {
		return out, err
	}
	if out.retention == 0 {
		return out, apierror.Errorf(apierror.CodeFailedPrecondition, apierror.ReasonConversationsDisabled,
			"Saving conversations is turned off. Ask without conversation_id.")
	}
	if s.Full() { // reads keep working on a full disk
		return out, nil
	}

	// The question may have waited in the queue while its user was removed.
	if err := s.Auth.Reauthenticate(ctx); err != nil {
		return out, err
	}

	owner, _ := s.historyOwner(ctx)
	out.turn, err = s.history(ctx).AddQuestion(ctx, owner, chathistory.NewQuestion{
		ConversationID: req.GetConversationId(),
		Text:           req.GetQuestion(),
		Attachments:    files,
		Retention:      out.retention,
		Replaces:       req.GetReplaceTurnId(),
		InProgress:     inProgress,
	})
	if errors.Is(err, chathistory.ErrNotFound) {
		return out, apierror.Errorf(apierror.CodeNotFound, apierror.ReasonConversationNotFound,
			"The question to replace is no longer in this conversation. Load the conversation again.")
	}
	if errors.Is(err, chathistory.ErrFull) {
		return out, apierror.Errorf(apierror.CodeFailedPrecondition, apierror.ReasonConversationFull,
			"This conversation has reached its limit of %d questions. Start a new one.", chathistory.MaxTurns)
	}

	if out.turn != "" && req.GetReplaceTurnId() != "" {
		out.replacement = &pendingReplacement{conversations: s, replacement: chathistory.Replacement{
			Owner:          owner,
			ConversationID: req.GetConversationId(),
			Turn:           out.turn,
			Replaces:       req.GetReplaceTurnId(),
		}}
	}
	return out, err
}

// listEarlierTurns returns the turns before the current one.
func (s conversations) listEarlierTurns(
	ctx context.Context,
	req *v1.AskRequest,
	current chathistory.Turn,
) ([]chathistory.Turn, error) {
	owner, _ := s.historyOwner(ctx)
	keys, err := s.history(ctx).Turns(ctx, owner, req.GetConversationId())
	if err != nil {
		return nil, err
	}

	// A replaced turn stays until the new one has an answer.
	isCurrent := func(t chathistory.Turn) bool { return t == current || t.ID() == req.GetReplaceTurnId() }
	if at := slices.IndexFunc(keys, isCurrent); at >= 0 {
		keys = keys[:at]
	}
	return keys, nil
}

// readEarlierTurns returns the latest of some turns as the LLM reads them. Each names all sources of its
// answer, so that an answer which repeats it is erased and hidden with them too.
func (s conversations) readEarlierTurns(ctx context.Context, keys []chathistory.Turn) ([]storedTurn, error) {
	turns, stored, err := s.readTurns(ctx, keys[max(0, len(keys)-storedTurns):])
	if err != nil {
		return nil, err
	}

	earlier := make([]storedTurn, len(turns))
	for i, t := range turns {
		earlier[i] = newTurn(t.GetQuestion())
		earlier[i].Private = stored[i].Private
		for _, statement := range t.GetAnswer().GetStatements() {
			earlier[i].add(statement)
		}

		// Only answers with known sources are saved, and an empty map is not stored.
		sources := make(map[string]int64)
		maps.Copy(sources, stored[i].Versions)
		earlier[i].dependOn(sources)
	}
	return earlier, answers(s).dropOutdatedAnswers(ctx, earlier, nil)
}

// saveAnswer completes a turn, unless the sources of the answer are unknown (nil). A failure does not fail the answer,
// which the caller already has.
func (s conversations) saveAnswer(
	ctx context.Context,
	q savedQuestion,
	whole *v1.GetAnswerResponse,
	sources map[string]int64,
) {
	q.replacement.commit(ctx)
	if q.turn == "" || sources == nil {
		return
	}

	// The checks after the write must run also if the caller has left.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), rpc.DefaultUnaryTime)
	defer cancel()
	if err := s.putAnswer(ctx, q, whole, sources); err != nil {
		s.Log.WarnContext(ctx, "failed to save an answer", "error", err)
	}
}

func (s conversations) putAnswer(
	ctx context.Context,
	q savedQuestion,
	whole *v1.GetAnswerResponse,
	sources map[string]int64,
) error {
	answer, data, err := encodeWhole(whole, sources, q.isPrivate)
	if err != nil || len(data) > maxSavedAnswerBytes {
		return err
	}

	history := s.history(ctx)
	err = history.PutAnswer(ctx, q.turn, data, answer.Documents, q.retention)

	// A source may have been erased while the LLM wrote, too early to find this answer.
	checked := []storedTurn{answer}
	if err == nil {
		err = answers(s).dropUnreadableAnswers(ctx, checked, nil)
	}

	// Likewise, an admin may have shortened the retention period.
	retention := q.retention
	if err == nil {
		retention, err = s.retention(ctx)
	}

	if err != nil || checked[0].Answer == "" {
		return errors.Join(err, history.DeleteAnswer(ctx, q.turn))
	}
	if retention < q.retention {
		return history.Shorten(ctx, []chathistory.Turn{q.turn}, retention)
	}
	return nil
}
