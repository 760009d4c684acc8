package embedded

import (
	"context"
	"database/sql"
	"errors"

	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/storage/internal/inspect"
)

// Pause implements storeapi.PauseStore.
func (s *Store) Pause(ctx context.Context, reason storeapi.PauseReason) error {
	return s.exec(ctx, storeapi.StoreKeys, 256,
		`INSERT OR REPLACE INTO cluster_pause (one, reason, since) VALUES (1, ?1, ?2)`, string(reason), micros(s.now()))
}

// Paused implements storeapi.PauseStore.
func (s *Store) Paused(ctx context.Context) (p storeapi.Pause, err error) {
	err = s.read.row(ctx, `SELECT reason, since FROM cluster_pause`, nil, &p.Reason, (*microTime)(&p.Since))
	if errors.Is(err, sql.ErrNoRows) {
		return storeapi.Pause{}, nil
	}
	return p, err
}

// Resume implements storeapi.PauseStore.
func (s *Store) Resume(ctx context.Context) (bool, error) {
	deleted, err := s.execCount(ctx, storeapi.StoreKeys, 256, `DELETE FROM cluster_pause`)
	return err == nil && deleted > 0, err
}

// Revival implements storeapi.RevivalStore.
func (s *Store) Revival(ctx context.Context) (r storeapi.Revival, err error) {
	err = s.read.row(ctx, inspect.SelectRevival, nil, &r.Ledger, &r.Written, &r.Summary)
	if errors.Is(err, sql.ErrNoRows) {
		return r, nil
	}
	return r, err
}

// ClearRevival implements storeapi.RevivalStore.
func (s *Store) ClearRevival(ctx context.Context) error {
	return s.exec(ctx, storeapi.StoreKeys, 256, `DELETE FROM restore_revival`)
}
