package chathistory

import (
	"context"
	"errors"
	"time"

	"granary.dev/granary/internal/domain/attachment"
)

// Attachments returns the store that has the files of each turn under its key.
func (s Store) Attachments() attachment.Store {
	return attachment.Store{Entries: s.Entries, Tenant: s.Tenant}
}

// Scope returns the beginning of the keys of all new turns of the owner's user.
func (o Owner) Scope() string { return userPrefix(o.User) }

// Keys returns the keys of some turns.
func Keys(turns []Turn) []string {
	keys := make([]string, len(turns))
	for i, t := range turns {
		keys[i] = string(t)
	}
	return keys
}

// putAttachments stores the files of a turn whose question is stored. If that fails, it erases the turn, because the
// question makes no sense without them.
func (s Store) putAttachments(ctx context.Context, t Turn, files []*attachment.File, retention time.Duration) error {
	if len(files) == 0 {
		return nil
	}

	// The turn may have been deleted meanwhile, too early to find its files.
	var exists bool
	err := s.Attachments().Put(ctx, string(t), files, time.Until(t.Asked().Add(retention)))
	if err == nil {
		exists, err = s.exists(ctx, string(t))
	}
	if !exists {
		return errors.Join(err, s.Shorten(ctx, []Turn{t}, 0))
	}
	return nil
}

// shortenAttachments gives the files of some turns the TTLs of their questions.
func (s Store) shortenAttachments(ctx context.Context, turns []Turn, questionTTLs map[string]time.Duration) error {
	found, err := s.Attachments().Find(ctx, Keys(turns)...)
	if err != nil || len(found) == 0 {
		return err
	}

	ttls := make(map[string]time.Duration)
	for question, pieces := range found {
		for _, key := range pieces {
			ttls[key] = questionTTLs[question]
		}
	}
	return s.Entries.ShortenEntries(ctx, s.Tenant, ttls)
}
