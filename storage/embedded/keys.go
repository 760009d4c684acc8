package embedded

import (
	"context"
	"database/sql"
	"errors"
	"fmt"

	"granary.dev/granary/internal/domain/storeapi"
)

var _ storeapi.KeyStore = (*Store)(nil)

const keyColumns = `tenant, version, wrapped, master, key_id, created, rotated`

func keyFields(r *storeapi.KeyRecord) []any {
	return []any{
		&r.Tenant,
		&r.Version,
		&r.Wrapped,
		&r.Master,
		&r.Primary,
		(*microTime)(&r.Created),
		(*microTime)(&r.Rotated),
	}
}

// Keys implements storeapi.KeyStore.
func (s *Store) Keys(ctx context.Context, tenant string) (storeapi.KeyRecord, error) {
	if err := checkKeys("tenant", tenant); err != nil {
		return storeapi.KeyRecord{}, err
	}
	var r storeapi.KeyRecord
	err := s.read.row(ctx, `SELECT `+keyColumns+` FROM tenant_keys WHERE tenant = ?1`, []any{tenant}, keyFields(&r)...)
	if errors.Is(err, sql.ErrNoRows) {
		return storeapi.KeyRecord{}, fmt.Errorf("%w: keys of %s", storeapi.ErrNotFound, tenant)
	}
	return r, err
}

// PutKeys implements storeapi.KeyStore.
func (s *Store) PutKeys(ctx context.Context, r storeapi.KeyRecord) error {
	if err := checkKeys("tenant", r.Tenant, "master key", r.Master, "key id", r.Primary); err != nil {
		return err
	}
	if len(r.Wrapped) == 0 || r.Version < 1 {
		return fmt.Errorf("embedded: keys of %s: version %d with %d bytes", r.Tenant, r.Version, len(r.Wrapped))
	}
	return s.write(ctx, r.Tenant, 512, func(t *txn) error {
		query := `
			UPDATE tenant_keys SET version = ?2, wrapped = ?3, master = ?4, key_id = ?5,
				created = CASE WHEN wrapped = x'' THEN ?6 ELSE created END, rotated = ?7,
				mark = (SELECT max(mark) FROM tenant_keys) + 1
			WHERE tenant = ?1 AND version = ?2 - 1`
		if r.Version == 1 {
			query = `
				INSERT INTO tenant_keys (tenant, version, wrapped, master, key_id, created, rotated)
				VALUES (?1, ?2, ?3, ?4, ?5, ?6, ?7) ON CONFLICT (tenant) DO NOTHING`
		}
		n, err := t.execCount(
			query,
			r.Tenant,
			r.Version,
			r.Wrapped,
			r.Master,
			r.Primary,
			micros(r.Created),
			micros(r.Rotated),
		)
		if err == nil && n == 0 {
			err = fmt.Errorf("%w: %s", storeapi.ErrKeysChanged, r.Tenant)
		}
		return err
	})
}

// DestroyKeys implements storeapi.KeyStore. It overwrites the wrapped keys in the database file, and truncates
// the WAL unless readers prevent that.
func (s *Store) DestroyKeys(ctx context.Context, tenant string) error {
	if err := checkKeys("tenant", tenant); err != nil {
		return err
	}
	err := s.write(ctx, tenant, 512, func(t *txn) error {
		err := t.exec(`
			UPDATE tenant_keys SET wrapped = zeroblob(length(wrapped)) WHERE tenant = ?1 AND wrapped <> x''`, tenant)
		if err != nil {
			return err
		}
		return t.exec(`
			UPDATE tenant_keys SET version = version + 1, wrapped = x'', mark = (SELECT max(mark) FROM tenant_keys) + 1
			WHERE tenant = ?1 AND wrapped <> x''`, tenant)
	})
	if err != nil {
		return err
	}
	return s.truncateWAL(ctx)
}

// ListKeys implements storeapi.KeyStore.
func (s *Store) ListKeys(ctx context.Context, after string, limit int) ([]storeapi.KeyRecord, error) {
	if limit <= 0 {
		return nil, nil
	}
	return queryAll(ctx, s.read, `SELECT `+keyColumns+` FROM tenant_keys WHERE tenant > ?1 ORDER BY tenant LIMIT ?2`,
		[]any{after, limit}, keyFields)
}

// KeyChanges implements storeapi.KeyStore.
func (s *Store) KeyChanges(
	ctx context.Context,
	after int64,
	limit int,
) (out []storeapi.KeyChange, last int64, err error) {
	if after < 0 {
		err = s.read.row(ctx, `SELECT coalesce(max(mark), 0) FROM tenant_keys`, nil, &last)
		return nil, last, err
	}
	last = after
	err = s.read.each(
		ctx,
		`SELECT mark, tenant, version, wrapped = x'' FROM tenant_keys WHERE mark > ?1 AND mark > 0 ORDER BY mark LIMIT ?2`,
		[]any{after, limit},
		func(rows *sql.Rows) error {
			var c storeapi.KeyChange
			err := rows.Scan(&c.Mark, &c.Tenant, &c.Version, &c.Destroyed)
			out, last = append(out, c), c.Mark
			return classify(err)
		},
	)
	return out, last, err
}

// HasContent implements storeapi.KeyStore.
func (s *Store) HasContent(ctx context.Context) (hasContent bool, err error) {
	err = s.read.row(ctx, `SELECT EXISTS (SELECT 1 FROM owner) OR EXISTS (SELECT 1 FROM blobs)`, nil, &hasContent)
	return hasContent, err
}

// truncateWAL checkpoints and truncates the WAL, so that overwritten data remains in neither file. If a reader
// stays open for longer than busyMillis, that is left to the next checkpoint.
func (s *Store) truncateWAL(ctx context.Context) error {
	if s.pins.isPinned() { // waiting for the backup's snapshot would block all writes
		s.log.Warn("a backup is running: wrapped copies of destroyed keys remain in the WAL until the next checkpoint")
		return nil
	}
	db, err := openDB(s.writer.path, true, 1)
	if err != nil {
		return err
	}
	var busy, pages, done int
	err = db.QueryRowContext(ctx, `PRAGMA wal_checkpoint(TRUNCATE)`).Scan(&busy, &pages, &done)
	if err = errors.Join(err, db.Close()); err != nil {
		return classify(err)
	}
	if busy != 0 {
		s.log.Warn("the database is busy: wrapped copies of destroyed keys remain in the WAL until the next checkpoint")
	}
	return nil
}
