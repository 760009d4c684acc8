package chathistory

import (
	"context"
	"slices"
	"time"
)

// Replacement is a question that was added with [NewQuestion.Replaces]. Until it is committed or rolled back, it
// follows the turns that it replaces, so a crash loses none of them.
type Replacement struct {
	Owner          Owner
	ConversationID string
	Turn           Turn
	Replaces       string
}

// Commit erases the replaced turns.
func (s Store) Commit(ctx context.Context, r Replacement) error {
	turns, err := s.Turns(ctx, r.Owner, r.ConversationID)
	if err != nil {
		return err
	}
	if !slices.Contains(turns, r.Turn) { // nothing would take their place
		return nil
	}

	// Ids are compared, because a concurrent replacement may have erased the first of these turns.
	isKept := func(t Turn) bool { return t.ID() < r.Replaces || t.ID() >= r.Turn.ID() }
	return s.Shorten(ctx, slices.DeleteFunc(turns, isKept), 0)
}

// RollBack erases the new question, and leaves the conversation as it was before.
func (s Store) RollBack(ctx context.Context, r Replacement, retention time.Duration) error {
	turns, err := s.Turns(ctx, r.Owner, r.ConversationID)
	if err != nil {
		return err
	}

	if at := slices.Index(turns, r.Turn); at > 0 {
		if err := s.moveTitle(ctx, r.Turn, turns[at-1], retention); err != nil {
			return err
		}
	}
	return s.Shorten(ctx, []Turn{r.Turn}, 0)
}
