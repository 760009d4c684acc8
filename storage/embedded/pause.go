package embedded

import (
	"context"
	"database/sql"
	"errors"

	"granary.dev/granary/internal/domain/journal"
)

// Pause implements journal.PauseStore.
func (s *Store) Pause(ctx context.Context, reason journal.PauseReason) error {
	since := micros(s.now())
	return s.write(ctx, journal.StoreKeys, 256, func(t *txn) error {
		return t.exec(`INSERT OR REPLACE INTO cluster_pause (one, reason, since) VALUES (1, ?1, ?2)`, string(reason), since)
	})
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
	var deleted int64
	err := s.write(ctx, journal.StoreKeys, 256, func(t *txn) (err error) {
		deleted, err = t.changed(`DELETE FROM cluster_pause`)
		return err
	})
	return err == nil && deleted > 0, err
}
