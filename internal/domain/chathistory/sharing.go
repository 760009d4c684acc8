package chathistory

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"time"

	"granary.dev/granary/internal/domain/storeapi"
)

// A user can share an answer with their feedback. The entry
//
//	shared-answers/{hash of the knowledge base and the feedback id}
//
// has only the key of the answer. There is no copy, so whatever erases the answer also ends its sharing.

func sharingKey(knowledgeBase, feedbackID string) string {
	return fmt.Sprintf("shared-answers/%.16x", sha256.Sum256([]byte(knowledgeBase+"/"+feedbackID)))
}

// Share attaches the answer of a turn to feedback in the knowledge base with this id.
func (s Store) Share(ctx context.Context, t Turn, knowledgeBase, feedbackID string, retention time.Duration) error {
	ttl := time.Until(t.Asked().Add(retention))
	if ttl <= 0 {
		return nil
	}
	return s.Entries.PutEntry(ctx, s.Tenant, sharingKey(knowledgeBase, feedbackID), []byte(t.answerKey()), ttl)
}

// FilterShared returns those of some feedback ids with which an answer was shared. It may have been erased since.
func (s Store) FilterShared(ctx context.Context, knowledgeBase string, feedbackIDs []string) ([]string, error) {
	keys := make([]string, len(feedbackIDs))
	for i, id := range feedbackIDs {
		keys[i] = sharingKey(knowledgeBase, id)
	}

	found, err := s.Entries.ListEntriesByPrefixes(ctx, s.Tenant, keys)

	var shared []string
	for i, key := range keys {
		if slices.Contains(found, key) {
			shared = append(shared, feedbackIDs[i])
		}
	}
	return shared, err
}

// SharedAnswer returns the answer that was shared with feedback, or "" if there is none.
func (s Store) SharedAnswer(ctx context.Context, knowledgeBase, feedbackID string) (string, error) {
	answerKey, err := s.Entries.GetEntry(ctx, s.Tenant, sharingKey(knowledgeBase, feedbackID))
	if errors.Is(err, storeapi.ErrNotFound) {
		return "", nil
	}
	if err != nil {
		return "", err
	}
	return s.answers().Get(ctx, string(answerKey))
}
