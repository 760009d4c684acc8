package postgres

import (
	"context"

	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/storage/internal/inspect"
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

// Revival implements storeapi.RevivalStore.
func (s *Store) Revival(ctx context.Context) (r storeapi.Revival, err error) {
	err = queryRowOn(ctx, s.crossTenant(forSecrets), inspect.SelectRevival, nil, &r.Ledger, &r.Written, &r.Summary)
	if isNoRows(err) {
		return r, nil
	}
	return r, err
}

// ClearRevival implements storeapi.RevivalStore.
func (s *Store) ClearRevival(ctx context.Context) error {
	return execute(ctx, s.crossTenant(forSecrets), `DELETE FROM restore_revival`)
}
