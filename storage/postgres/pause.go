package postgres

import (
	"context"

	"granary.dev/granary/internal/domain/storeapi"
)

// Pause implements storeapi.PauseStore.
func (s *Store) Pause(ctx context.Context, reason storeapi.PauseReason) error {
	return execute(ctx, s.crossTenant(forSecrets), `
			INSERT INTO cluster_pause (reason) VALUES ($1)
			ON CONFLICT (one) DO UPDATE SET reason = excluded.reason, since = excluded.since`, string(reason))
}

// Paused implements storeapi.PauseStore.
func (s *Store) Paused(ctx context.Context) (p storeapi.Pause, err error) {
	err = queryRowOn(
		ctx,
		s.crossTenant(forSecrets),
		`SELECT reason, since FROM cluster_pause`,
		nil,
		&p.Reason,
		&p.Since,
	)
	if isNoRows(err) {
		return storeapi.Pause{}, nil
	}
	p.Since = p.Since.UTC()
	return p, err
}

// Resume implements storeapi.PauseStore.
func (s *Store) Resume(ctx context.Context) (resumed bool, err error) {
	rows, err := execOn(ctx, s.crossTenant(forSecrets), `DELETE FROM cluster_pause`)
	return rows > 0, err
}
