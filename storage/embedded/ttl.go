package embedded

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"time"
	"unicode/utf8"

	"granary.dev/granary/internal/domain/storeapi"
)

// PutEntry implements storeapi.TTLStore.
func (s *Store) PutEntry(ctx context.Context, tenant, key string, value []byte, ttl time.Duration) error {
	if err := checkKeys("tenant", tenant, "key", key); err != nil {
		return err
	}
	if ttl <= 0 {
		return fmt.Errorf("embedded: invalid TTL %s", ttl)
	}
	expires := micros(s.now().Add(ttl))
	return s.exec(ctx, tenant, 256+len(value), `
			INSERT INTO shelf (tenant, key, expires, value) VALUES (?1, ?2, ?3, ?4)
			ON CONFLICT (tenant, key) DO UPDATE SET expires = excluded.expires, value = excluded.value`,
		tenant, key, expires, blob(value))
}

// GetEntry implements storeapi.TTLStore.
func (s *Store) GetEntry(ctx context.Context, tenant, key string) (value []byte, err error) {
	if err := checkKeys("tenant", tenant, "key", key); err != nil {
		return nil, err
	}
	err = s.read.row(ctx, `SELECT value FROM shelf WHERE tenant = ?1 AND key = ?2 AND expires > ?3`,
		[]any{tenant, key, micros(s.now())}, &value)
	if errors.Is(err, sql.ErrNoRows) {
		return nil, fmt.Errorf("%w: cached value", storeapi.ErrNotFound)
	}
	return value, err
}

// ListEntries implements storeapi.TTLStore.
func (s *Store) ListEntries(ctx context.Context, tenant, prefix string) ([]string, error) {
	if err := checkKeys("tenant", tenant, "prefix", prefix); err != nil {
		return nil, err
	}
	return queryAll(ctx, s.read, `SELECT key FROM shelf WHERE tenant = ?1 AND key >= ?2 AND key < ?3 ORDER BY key`,
		[]any{tenant, prefix, prefix + string(utf8.MaxRune)}, oneColumn[string])
}

// ListEntriesByPrefixes implements storeapi.TTLStore.
func (s *Store) ListEntriesByPrefixes(ctx context.Context, tenant string, prefixes []string) ([]string, error) {
	for _, prefix := range prefixes {
		if err := checkKeys("tenant", tenant, "prefix", prefix); err != nil {
			return nil, err
		}
	}

	return queryAll(ctx, s.read, `
		SELECT s.key FROM json_each(?2) j
		CROSS JOIN shelf s ON s.tenant = ?1 AND s.key >= j.value AND s.key < j.value || ?3`,
		[]any{tenant, jsonList(prefixes), string(utf8.MaxRune)}, oneColumn[string])
}

// DeleteEntry implements storeapi.TTLStore.
func (s *Store) DeleteEntry(ctx context.Context, tenant, key string) error {
	if err := checkKeys("tenant", tenant, "key", key); err != nil {
		return err
	}
	return s.exec(ctx, tenant, 256, `DELETE FROM shelf WHERE tenant = ?1 AND key = ?2`, tenant, key)
}

// ShortenEntries implements storeapi.TTLStore.
func (s *Store) ShortenEntries(ctx context.Context, tenant string, ttls map[string]time.Duration) error {
	if err := checkKeys("tenant", tenant); err != nil {
		return err
	}

	now := s.now()
	return s.write(ctx, tenant, 256*len(ttls), func(t *txn) (err error) {
		for key, ttl := range ttls {
			if ttl > 0 {
				err = t.exec(`UPDATE shelf SET expires = ?3 WHERE tenant = ?1 AND key = ?2 AND expires > ?3`,
					tenant, key, micros(now.Add(ttl)))
			} else {
				err = t.exec(`DELETE FROM shelf WHERE tenant = ?1 AND key = ?2`, tenant, key)
			}
			if err != nil {
				return err
			}
		}
		return nil
	})
}

// ClearEntries implements storeapi.TTLStore.
func (s *Store) ClearEntries(ctx context.Context, tenant string) error {
	if err := checkKeys("tenant", tenant); err != nil {
		return err
	}
	return s.execInBatches(ctx, "", collectRows,
		`DELETE FROM shelf WHERE rowid IN (SELECT rowid FROM shelf WHERE tenant = ?1 LIMIT ?2)`, tenant)
}

// collectTTLEntries removes expired entries.
func (s *Store) collectTTLEntries(ctx context.Context) error {
	return s.execInBatches(ctx, "", collectRows,
		`DELETE FROM shelf WHERE rowid IN (SELECT rowid FROM shelf WHERE expires <= ?1 LIMIT ?2)`, micros(s.now()))
}
