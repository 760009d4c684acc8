package postgres

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"

	"granary.dev/granary/internal/domain/storeapi"
)

var _ storeapi.KeyStore = (*Store)(nil)

const keyColumns = `tenant, version, wrapped, master, key_id, created, rotated`

func scanKeys(row pgx.CollectableRow) (r storeapi.KeyRecord, err error) {
	err = row.Scan(&r.Tenant, &r.Version, &r.Wrapped, &r.Master, &r.Primary, &r.Created, &r.Rotated)
	r.Created, r.Rotated = r.Created.UTC(), r.Rotated.UTC()
	return r, err
}

// Keys implements storeapi.KeyStore.
func (s *Store) Keys(ctx context.Context, tenant string) (r storeapi.KeyRecord, err error) {
	if err := checkKeys("tenant", tenant); err != nil {
		return r, err
	}
	err = s.queryRow(ctx, tenant, `SELECT `+keyColumns+` FROM tenant_keys WHERE tenant = $1`, []any{tenant},
		&r.Tenant, &r.Version, &r.Wrapped, &r.Master, &r.Primary, &r.Created, &r.Rotated)
	if isNoRows(err) {
		return r, fmt.Errorf("%w: keys of %s", storeapi.ErrNotFound, tenant)
	}
	r.Created, r.Rotated = r.Created.UTC(), r.Rotated.UTC()
	return r, err
}

// keysLock serializes key changes. Its holder takes the next mark (the change's sequence number) and keeps the
// lock until the commit, so marks become visible in order. A tenant's first record, of which there can be many
// at once, needs neither.
const keysLock = `SELECT pg_advisory_xact_lock(1735549294, 2)`

const nextMark = `(SELECT max(mark) FROM tenant_keys) + 1`

// PutKeys implements storeapi.KeyStore.
func (s *Store) PutKeys(ctx context.Context, r storeapi.KeyRecord) error {
	if err := checkKeys("tenant", r.Tenant, "master key", r.Master, "key id", r.Primary); err != nil {
		return err
	}
	if len(r.Wrapped) == 0 || r.Version < 1 {
		return fmt.Errorf("%w: keys of %s: version %d with %d bytes", ErrInvalid, r.Tenant, r.Version, len(r.Wrapped))
	}
	args := []any{r.Tenant, r.Version, r.Wrapped, r.Master, r.Primary, r.Created, r.Rotated}
	put := func(ctx context.Context, q querier, query string) error {
		tag, err := q.Exec(ctx, query, args...)
		if err == nil && tag.RowsAffected() == 0 {
			err = fmt.Errorf("%w: %s", storeapi.ErrKeysChanged, r.Tenant)
		}
		return err
	}
	if r.Version == 1 {
		return s.commits.forTenant(r.Tenant).write(ctx, func(ctx context.Context, q querier) error {
			return put(
				ctx,
				q,
				`INSERT INTO tenant_keys (`+keyColumns+`) VALUES ($1, $2, $3, $4, $5, $6, $7) ON CONFLICT (tenant) DO NOTHING`,
			)
		})
	}
	return s.crossTenant(forKeys).transact(ctx, func(ctx context.Context, tx querier) error {
		if _, err := tx.Exec(ctx, keysLock); err != nil {
			return err
		}
		return put(ctx, tx, `
			UPDATE tenant_keys SET version = $2, wrapped = $3, master = $4, key_id = $5,
				created = CASE WHEN wrapped = '' THEN $6 ELSE created END, rotated = $7, mark = `+nextMark+`
			WHERE tenant = $1 AND version = $2 - 1`)
	})
}

// DestroyKeys implements storeapi.KeyStore. Old versions of the row remain in the server's files until they are
// vacuumed, and in its WAL and backups.
func (s *Store) DestroyKeys(ctx context.Context, tenant string) error {
	if err := checkKeys("tenant", tenant); err != nil {
		return err
	}
	return s.crossTenant(forKeys).transact(ctx, func(ctx context.Context, tx querier) error {
		if _, err := tx.Exec(ctx, keysLock); err != nil {
			return err
		}
		_, err := tx.Exec(ctx, `
			UPDATE tenant_keys SET version = version + 1, wrapped = '', mark = `+nextMark+`
			WHERE tenant = $1 AND wrapped <> ''`, tenant)
		return err
	})
}

// ListKeys implements storeapi.KeyStore.
func (s *Store) ListKeys(ctx context.Context, after string, limit int) ([]storeapi.KeyRecord, error) {
	if limit <= 0 {
		return nil, nil
	}
	if err := checkText("tenant", after); err != nil {
		return nil, err
	}
	return collect(
		ctx,
		s.crossTenant(forKeys),
		`SELECT `+keyColumns+` FROM tenant_keys WHERE tenant > $1 ORDER BY tenant LIMIT $2`,
		[]any{after, limit},
		scanKeys,
	)
}

// KeyChanges implements storeapi.KeyStore.
func (s *Store) KeyChanges(
	ctx context.Context,
	after int64,
	limit int,
) (out []storeapi.KeyChange, last int64, err error) {
	if after < 0 {
		err = queryRowOn(
			ctx,
			s.crossTenant(forKeys),
			`SELECT coalesce(max(mark), 0) FROM tenant_keys WHERE mark > 0`,
			nil,
			&last,
		)
		return nil, last, err
	}
	out, err = collect(
		ctx,
		s.crossTenant(forKeys),
		`SELECT mark, tenant, version, wrapped = '' FROM tenant_keys WHERE mark > $1 AND mark > 0 ORDER BY mark LIMIT $2`,
		[]any{after, limit},
		pgx.RowToStructByPos[storeapi.KeyChange],
	)
	if last = after; len(out) > 0 {
		last = out[len(out)-1].Mark
	}
	return out, last, err
}

// HasContent implements storeapi.KeyStore.
func (s *Store) HasContent(ctx context.Context) (hasContent bool, err error) {
	err = queryRowOn(ctx, s.crossTenant(forKeys), `SELECT EXISTS (SELECT 1 FROM owner) OR EXISTS (SELECT 1 FROM blobs)`,
		nil, &hasContent)
	return hasContent, err
}
