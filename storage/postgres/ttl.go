package postgres

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"
	"unicode/utf8"

	"github.com/jackc/pgx/v5"

	"granary.dev/granary/internal/domain/storeapi"
)

// PutEntry implements storeapi.TTLStore. Expiry uses the database's clock, so all nodes agree on it.
func (s *Store) PutEntry(ctx context.Context, tenant, key string, value []byte, ttl time.Duration) error {
	if err := checkKeys("tenant", tenant, "key", key); err != nil {
		return err
	}
	if ttl <= 0 {
		return fmt.Errorf("%w: invalid TTL %s", ErrInvalid, ttl)
	}
	return execute(ctx, s.bulk.forTenant(tenant), `
			INSERT INTO shelf (tenant, key, expires, value) VALUES ($1, $2, clock_timestamp() + $3::interval, $4)
			ON CONFLICT (tenant, key) DO UPDATE SET expires = excluded.expires, value = excluded.value`,
		tenant, key, ttl, blob(value))
}

// GetEntry implements storeapi.TTLStore.
func (s *Store) GetEntry(ctx context.Context, tenant, key string) (value []byte, err error) {
	if err := checkKeys("tenant", tenant, "key", key); err != nil {
		return nil, err
	}
	err = s.queryRow(
		ctx,
		tenant,
		`SELECT value FROM shelf WHERE tenant = $1 AND key = $2 AND expires > clock_timestamp()`,
		[]any{tenant, key},
		&value,
	)
	if isNoRows(err) {
		return nil, fmt.Errorf("%w: cached value", storeapi.ErrNotFound)
	}
	return value, err
}

// ListEntries implements storeapi.TTLStore.
func (s *Store) ListEntries(ctx context.Context, tenant, prefix string) ([]string, error) {
	if err := checkKeys("tenant", tenant, "prefix", prefix); err != nil {
		return nil, err
	}
	return collect(
		ctx,
		s.commits.forTenant(tenant),
		`SELECT key FROM shelf WHERE tenant = $1 AND key >= $2 AND key < $3 ORDER BY key`,
		[]any{tenant, prefix, prefix + string(utf8.MaxRune)},
		pgx.RowTo[string],
	)
}

// ListEntriesByPrefixes implements storeapi.TTLStore.
func (s *Store) ListEntriesByPrefixes(ctx context.Context, tenant string, prefixes []string) ([]string, error) {
	for _, prefix := range prefixes {
		if err := checkKeys("tenant", tenant, "prefix", prefix); err != nil {
			return nil, err
		}
	}

	return collect(ctx, s.commits.forTenant(tenant), `
		SELECT e.key FROM (SELECT prefix, prefix || $3::text AS bound FROM unnest($2::text[]) AS prefix OFFSET 0) AS p,
		LATERAL (SELECT key FROM shelf WHERE tenant = $1 AND key >= p.prefix AND key < p.bound ORDER BY key) AS e`,
		[]any{tenant, prefixes, string(utf8.MaxRune)}, pgx.RowTo[string])
}

// DeleteEntry implements storeapi.TTLStore.
func (s *Store) DeleteEntry(ctx context.Context, tenant, key string) error {
	if err := checkKeys("tenant", tenant, "key", key); err != nil {
		return err
	}
	return execute(ctx, s.bulk.forTenant(tenant), `DELETE FROM shelf WHERE tenant = $1 AND key = $2`, tenant, key)
}

// ShortenEntries implements storeapi.TTLStore.
func (s *Store) ShortenEntries(ctx context.Context, tenant string, ttls map[string]time.Duration) error {
	if err := checkKeys("tenant", tenant); err != nil {
		return err
	}

	return s.bulk.forTenant(tenant).transact(ctx, func(ctx context.Context, tx querier) error {
		// Two transactions that lock their rows in the same order cannot deadlock.
		for _, key := range slices.Sorted(maps.Keys(ttls)) {
			if err := shortenEntry(ctx, tx, tenant, key, ttls[key]); err != nil {
				return err
			}
		}
		return nil
	})
}

func shortenEntry(ctx context.Context, tx querier, tenant, key string, ttl time.Duration) error {
	if ttl <= 0 {
		_, err := tx.Exec(ctx, `DELETE FROM shelf WHERE tenant = $1 AND key = $2`, tenant, key)
		return err
	}

	_, err := tx.Exec(ctx, `
		UPDATE shelf SET expires = now() + $3::interval
		WHERE tenant = $1 AND key = $2 AND (expires > now() + $3::interval) IS TRUE`,
		tenant, key, ttl)
	return err
}

// ClearEntries implements storeapi.TTLStore.
func (s *Store) ClearEntries(ctx context.Context, tenant string) error {
	if err := checkKeys("tenant", tenant); err != nil {
		return err
	}
	return execInBatches(ctx, s.bulk.forTenant(tenant), rowBatchSize, `
		DELETE FROM shelf WHERE ctid = ANY (ARRAY(SELECT ctid FROM shelf WHERE tenant = $1 LIMIT $2 FOR UPDATE))`, tenant)
}
