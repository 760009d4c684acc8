package chathistory

import (
	"context"
	"errors"
	"time"

	"granary.dev/granary/internal/domain/storeapi"
)

// A background answer runs on one node, and its user may reach any other. Two entries without content connect them:
//
//	turns-in-progress/{turn id}    a lease, which the answering node renews
//	turns-canceled/{turn id}       the user's request to stop, which that node polls

const (
	// MaxAnswerTime bounds a background answer, including its wait in the queue, unless its LLM has long timeouts.
	MaxAnswerTime = 15 * time.Minute
	// ProgressLease is how long a turn still appears to be in progress after its node has crashed.
	ProgressLease = 20 * time.Second
)

func (t Turn) progressKey() string { return "turns-in-progress/" + t.ID() }

func (t Turn) cancelKey() string { return "turns-canceled/" + t.ID() }

// RenewProgress marks a turn as in progress for the next [ProgressLease].
func (s Store) RenewProgress(ctx context.Context, t Turn) error {
	return s.Entries.PutEntry(ctx, s.Tenant, t.progressKey(), []byte{1}, ProgressLease)
}

// EndProgress marks a turn as finished. Its answer must be stored before.
func (s Store) EndProgress(ctx context.Context, t Turn) error {
	return s.Entries.ShortenEntries(ctx, s.Tenant, map[string]time.Duration{t.progressKey(): 0, t.cancelKey(): 0})
}

// InProgress reports whether some node is answering a turn. If not, a later read finds its final answer.
func (s Store) InProgress(ctx context.Context, t Turn) (bool, error) {
	return s.exists(ctx, t.progressKey())
}

// Cancel asks the node that answers a turn to stop.
func (s Store) Cancel(ctx context.Context, t Turn) error {
	return s.Entries.PutEntry(ctx, s.Tenant, t.cancelKey(), []byte{1}, MaxAnswerTime)
}

// IsCanceled reports whether a turn was canceled or deleted.
func (s Store) IsCanceled(ctx context.Context, t Turn) (bool, error) {
	if canceled, err := s.exists(ctx, t.cancelKey()); canceled || err != nil {
		return canceled, err
	}

	hasQuestion, err := s.exists(ctx, string(t))
	return !hasQuestion && err == nil, err
}

func (s Store) exists(ctx context.Context, key string) (bool, error) {
	_, err := s.Entries.GetEntry(ctx, s.Tenant, key)
	if errors.Is(err, storeapi.ErrNotFound) {
		return false, nil
	}
	return err == nil, err
}
