package postgres

import (
	"cmp"
	"context"
	"slices"
	"time"
	"unicode/utf8"

	"github.com/jackc/pgx/v5"

	"granary.dev/granary/internal/domain/storeapi"
)

// Files implements storeapi.FileStore.
func (s *Store) Files(ctx context.Context, tenant string, ids []string) ([]storeapi.File, error) {
	return s.files(ctx, tenant, `
		SELECT f.* FROM unnest($2::text[]) AS k (id), LATERAL (SELECT id, expires, data FROM files WHERE tenant = $1 AND id = k.id LIMIT 1) AS f`, fileKeys(ids))
}

// fileKeys returns the distinct ids that can exist, sorted, which is the order in which files are locked.
func fileKeys(ids []string) []string {
	out := make([]string, 0, len(ids))
	for _, id := range ids {
		if isText(id) {
			out = append(out, id)
		}
	}
	slices.Sort(out)
	return slices.Compact(out)
}

// ListFiles implements storeapi.FileStore.
func (s *Store) ListFiles(ctx context.Context, tenant string, q storeapi.FileQuery) ([]storeapi.File, error) {
	if err := checkText("file", q.After); err != nil {
		return nil, err
	}
	if q.Backward {
		return s.files(
			ctx,
			tenant,
			`SELECT id, expires, data FROM files WHERE tenant = $1 AND id < $2::text ORDER BY id DESC LIMIT $3`,
			cmp.Or(q.After, string(utf8.MaxRune)),
			max(0, q.Limit),
		)
	}
	return s.files(ctx, tenant,
		`SELECT id, expires, data FROM files WHERE tenant = $1 AND id > $2::text ORDER BY id LIMIT $3`,
		q.After, max(0, q.Limit))
}

// ExpiringFiles implements storeapi.FileStore.
func (s *Store) ExpiringFiles(ctx context.Context, tenant string, limit int) ([]storeapi.File, error) {
	return s.files(ctx, tenant,
		`SELECT id, expires, data FROM files WHERE tenant = $1 AND expires IS NOT NULL ORDER BY expires, id LIMIT $2`,
		max(0, limit))
}

// files runs a query for files, with the tenant as $1.
func (s *Store) files(ctx context.Context, tenant, query string, args ...any) ([]storeapi.File, error) {
	if err := checkKeys("tenant", tenant); err != nil {
		return nil, err
	}
	return collect(ctx, s.commits.forTenant(tenant), query, append([]any{tenant}, args...), scanFile)
}

func scanFile(r pgx.CollectableRow) (storeapi.File, error) {
	var f storeapi.File
	var expires *time.Time
	err := r.Scan(&f.ID, &expires, &f.Data)
	if expires != nil {
		f.Expires = expires.UTC()
	}
	return f, err
}

// UseFiles implements storeapi.FileStore. The files stay locked until the uses are committed, so a concurrent
// deletion waits and then finds these uses.
func (s *Store) UseFiles(ctx context.Context, kb storeapi.Identity, ids []string) (out []storeapi.File, err error) {
	if err := checkIdentity(kb); err != nil {
		return nil, err
	}
	err = s.commits.forTenant(kb.Tenant).write(ctx, func(ctx context.Context, q querier) error {
		rows, err := q.Query(ctx, `
			WITH there AS (SELECT f.* FROM unnest($3::text[]) AS k (id), LATERAL (
				SELECT id, expires, data FROM files WHERE tenant = $1 AND id = k.id FOR SHARE) AS f),
			using_them AS (INSERT INTO file_uses (tenant, file, kb) SELECT $1, id, $2 FROM there ON CONFLICT DO NOTHING)
			SELECT id, expires, data FROM there`, kb.Tenant, kb.ID, fileKeys(ids))
		if err != nil {
			return err
		}
		out, err = pgx.AppendRows([]storeapi.File(nil), rows, scanFile)
		return err
	})
	return out, err
}

// FileUsers implements storeapi.FileStore.
func (s *Store) FileUsers(ctx context.Context, tenant, file, after string, limit int) ([]string, error) {
	if err := checkKeys("tenant", tenant, "file", file); err != nil {
		return nil, err
	}
	return collect(
		ctx,
		s.commits.forTenant(tenant),
		`SELECT kb FROM file_uses WHERE tenant = $1 AND file BETWEEN $2 AND $2 AND kb > $3::text ORDER BY file, kb LIMIT $4`,
		[]any{tenant, file, after, limit},
		pgx.RowTo[string],
	)
}

// EndFileUses implements storeapi.FileStore.
func (s *Store) EndFileUses(ctx context.Context, tenant, file string) error {
	if err := checkKeys("tenant", tenant, "file", file); err != nil {
		return err
	}
	return execute(ctx, s.commits.forTenant(tenant), `DELETE FROM file_uses WHERE ctid = ANY (ARRAY(
			SELECT ctid FROM file_uses WHERE tenant = $1 AND file BETWEEN $2 AND $2 ORDER BY file))`, tenant, file)
}
