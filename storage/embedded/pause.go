package embedded

import (
	"context"
	"database/sql"
	"errors"

	"granary.dev/granary/internal/domain/journal"
)

// Pause implements journal.PauseStore.
func (s *Store) Pause(ctx context.Context, reason journal.PauseReason) error {
	return s.exec(ctx, journal.StoreKeys, 256, `INSERT OR REPLACE INTO cluster_pause (one, reason, since) VALUES (1, ?1, ?2)`, string(reason), micros(s.now()))
}

// Paused implements journal.PauseStore.
func (s *Store) Paused(ctx context.Context) (p journal.Pause, err error) {
	err = s.read.row(ctx, `SELECT reason, since FROM cluster_pause`, nil, &p.Reason, (*microTime)(&p.Since))
	if errors.Is(err, sql.ErrNoRows) {
		return journal.Pause{}, nil
	}
	return p, err
}

// Resume implements journal.PauseStore.
func (s *Store) Resume(ctx context.Context) (bool, error) {
	deleted, err := s.changed(ctx, journal.StoreKeys, 256, `DELETE FROM cluster_pause`)
	return err == nil && deleted > 0, err
}
