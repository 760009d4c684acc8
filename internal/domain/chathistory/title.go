package chathistory

import (
	"context"
	"errors"
	"strings"
	"time"

	"granary.dev/granary/internal/domain/storeapi"
)

const titlePrefix = "titles/"

// A title belongs to the latest turn, so that whatever erases a conversation or shortens its life covers the title.
func (t Turn) titleKey() string { return titlePrefix + string(t) }

// Title returns the title that a user gave the conversation with this latest turn, or "".
func (s Store) Title(ctx context.Context, latest Turn) (string, error) {
	title, err := s.Entries.GetEntry(ctx, s.Tenant, latest.titleKey())
	if errors.Is(err, storeapi.ErrNotFound) {
		return "", nil
	}
	return string(title), err
}

// Rename sets the title of a conversation, or removes it if it is "".
func (s Store) Rename(
	ctx context.Context,
	owner Owner,
	conversationID, title string,
	retention time.Duration,
) (Conversation, error) {
	// Look again after the write: a concurrent question may have come too early to take the title along.
	for titled := Turn(""); ; {
		turns, err := s.Turns(ctx, owner, conversationID)
		if err != nil {
			return Conversation{}, err
		}
		if len(turns) == 0 {
			return Conversation{}, ErrNotFound
		}

		c := Conversation{ID: conversationID, Turns: turns}
		if c.Latest() == titled {
			return c, nil
		}
		titled = c.Latest()
		if err := s.putTitle(ctx, titled, title, retention); err != nil {
			return Conversation{}, err
		}
	}
}

func (s Store) moveTitle(ctx context.Context, from, to Turn, retention time.Duration) error {
	title, err := s.Title(ctx, from)
	if title == "" {
		return err
	}
	if err := s.putTitle(ctx, to, title, retention); err != nil {
		return err
	}
	return s.deleteTitle(ctx, from)
}

func (s Store) putTitle(ctx context.Context, t Turn, title string, retention time.Duration) error {
	ttl := time.Until(t.Asked().Add(retention))
	if title == "" || ttl <= 0 {
		return s.deleteTitle(ctx, t)
	}
	if err := s.Entries.PutEntry(ctx, s.Tenant, t.titleKey(), []byte(title), ttl); err != nil {
		return err
	}

	// The turn may have been deleted meanwhile.
	if exists, err := s.exists(ctx, string(t)); !exists {
		return errors.Join(err, s.deleteTitle(ctx, t))
	}
	return nil
}

func (s Store) deleteTitle(ctx context.Context, t Turn) error {
	return s.Entries.ShortenEntries(ctx, s.Tenant, map[string]time.Duration{t.titleKey(): 0})
}

// shortenTitled is [Store.Shorten] for the turns under a prefix that have a title. Such a turn may have expired: a
// title outlives it if it was set after the retention period had grown.
func (s Store) shortenTitled(ctx context.Context, prefix string, retention time.Duration) error {
	keys, err := s.Entries.ListEntries(ctx, s.Tenant, titlePrefix+prefix)
	if err != nil {
		return err
	}

	turns := make([]Turn, len(keys))
	for i, key := range keys {
		turns[i] = Turn(strings.TrimPrefix(key, titlePrefix))
	}
	return s.Shorten(ctx, turns, retention)
}
