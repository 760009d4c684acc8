package embedded

import (
	"context"
	"database/sql"
	"encoding/json"
	"time"

	"granary.dev/granary/internal/domain/storeapi"
)

// Files implements storeapi.FileStore.
func (s *Store) Files(ctx context.Context, tenant string, ids []string) ([]storeapi.File, error) {
	return s.filesOf(ctx, tenant,
		`SELECT id, expires, data FROM files WHERE tenant = ?1 AND id IN (SELECT value FROM json_each(?2))`,
		jsonList(ids))
}

// jsonList encodes a list as a parameter for json_each.
func jsonList[T string | int64](list []T) string {
	text, _ := json.Marshal(list) // cannot fail for these types
	return string(text)
}

// ListFiles implements storeapi.FileStore.
func (s *Store) ListFiles(ctx context.Context, tenant string, q storeapi.FileQuery) ([]storeapi.File, error) {
	if q.Backward {
		return s.filesOf(ctx, tenant,
			`SELECT id, expires, data FROM files WHERE tenant = ?1 AND (?2 = '' OR id < ?2) ORDER BY id DESC LIMIT ?3`,
			q.After, max(0, q.Limit))
	}
	return s.filesOf(ctx, tenant,
		`SELECT id, expires, data FROM files WHERE tenant = ?1 AND id > ?2 ORDER BY id LIMIT ?3`,
		q.After, max(0, q.Limit))
}

// ExpiringFiles implements storeapi.FileStore.
func (s *Store) ExpiringFiles(ctx context.Context, tenant string, limit int) ([]storeapi.File, error) {
	return s.filesOf(ctx, tenant,
		`SELECT id, expires, data FROM files WHERE tenant = ?1 AND expires IS NOT NULL ORDER BY expires, id LIMIT ?2`,
		max(0, limit))
}

// filesOf runs a query for files, with the tenant as ?1.
func (s *Store) filesOf(ctx context.Context, tenant, query string, args ...any) ([]storeapi.File, error) {
	if err := checkKeys("tenant", tenant); err != nil {
		return nil, err
	}
	return queryAll(ctx, s.read, query, append([]any{tenant}, args...), fileFields)
}

func fileFields(f *storeapi.File) []any { return []any{&f.ID, (*microTime)(&f.Expires), &f.Data} }

// UseFiles implements storeapi.FileStore.
func (s *Store) UseFiles(ctx context.Context, kb storeapi.Identity, ids []string) (out []storeapi.File, err error) {
	if err := checkIdentity(kb); err != nil {
		return nil, err
	}
	err = s.write(ctx, kb.Tenant, 128*len(ids), func(t *txn) error {
		out = nil
		err := t.exec(
			`INSERT INTO file_uses (tenant, file, kb) SELECT tenant, id, ?3 FROM files WHERE tenant = ?1 AND id IN (SELECT value FROM json_each(?2))
			ON CONFLICT DO NOTHING`,
			kb.Tenant,
			jsonList(ids),
			kb.ID,
		)
		if err != nil {
			return err
		}
		return t.each(
			`SELECT id, expires, data FROM files WHERE tenant = ?1 AND id IN (SELECT value FROM json_each(?2))`,
			[]any{kb.Tenant, jsonList(ids)},
			func(rows *sql.Rows) error {
				out = append(out, storeapi.File{})
				return rows.Scan(fileFields(&out[len(out)-1])...)
			},
		)
	})
	return out, err
}

// FileUsers implements storeapi.FileStore.
func (s *Store) FileUsers(ctx context.Context, tenant, file, after string, limit int) (out []string, err error) {
	if err := checkKeys("tenant", tenant, "file", file); err != nil {
		return nil, err
	}
	return queryAll(
		ctx,
		s.read,
		`SELECT kb FROM file_uses WHERE tenant = ?1 AND file = ?2 AND kb > ?3 ORDER BY kb LIMIT ?4`,
		[]any{tenant, file, after, limit},
		oneColumn[string],
	)
}

// EndFileUses implements storeapi.FileStore.
func (s *Store) EndFileUses(ctx context.Context, tenant, file string) error {
	if err := checkKeys("tenant", tenant, "file", file); err != nil {
		return err
	}
	return s.exec(ctx, tenant, 256, `DELETE FROM file_uses WHERE tenant = ?1 AND file = ?2`, tenant, file)
}

func applyFiles(t *txn, id storeapi.Identity, b storeapi.Batch) error {
	for _, f := range b.DropFiles {
		if err := t.exec(`DELETE FROM files WHERE tenant = ?1 AND id = ?2`, id.Tenant, f); err != nil {
			return err
		}
	}
	for _, f := range b.SetFiles {
		err := t.exec(`
			INSERT INTO files (tenant, id, expires, data) VALUES (?1, ?2, ?3, ?4)
			ON CONFLICT (tenant, id) DO UPDATE SET expires = excluded.expires, data = excluded.data`,
			id.Tenant, f.ID, orNull(f.Expires), blob(f.Data))
		if err != nil {
			return err
		}
	}
	return nil
}

// orNull returns t in microseconds, or NULL for the zero time.
func orNull(t time.Time) any {
	if t.IsZero() {
		return nil
	}
	return micros(t)
}
