package postgres

import (
	"context"
	"time"

	"github.com/jackc/pgx/v5"

	"granary.dev/granary/internal/domain/storeapi"
)

// ExpiredObjects implements storeapi.ObjectStore.
func (s *Store) ExpiredObjects(
	ctx context.Context,
	namespace string,
	age, unclaimedAge time.Duration,
	limit int,
) ([]storeapi.Object, error) {
	list, err := collect(ctx, s.crossTenant(forObjects), `
		(SELECT `+objectColumns+` FROM objects WHERE namespace = $1 AND state = 2 AND changed <= now() - $2::interval ORDER BY changed LIMIT $4)
		UNION ALL
		(SELECT `+objectColumns+` FROM objects WHERE state = 2 AND owner_id = '' AND blob <> ''
			AND namespace = $1 AND changed > now() - $2::interval AND changed <= now() - $3::interval ORDER BY tenant LIMIT $4)
		LIMIT $4`, []any{namespace, age, unclaimedAge, limit}, scanObject)
	return s.unlessBackingUp(ctx, list, err)
}

// ForgetObjects implements storeapi.ObjectStore.
func (s *Store) ForgetObjects(ctx context.Context, list []storeapi.Object) error {
	ids := column(list, func(o *storeapi.Object) string { return o.ID })
	return execute(ctx, s.crossTenant(forObjects), `DELETE FROM objects WHERE id = ANY ($1) AND state + 0 = 2`, ids)
}

// AbandonUploads implements storeapi.ObjectStore.
func (s *Store) AbandonUploads(ctx context.Context, namespace string, age time.Duration) error {
	return execute(ctx, s.crossTenant(forObjects), `
		UPDATE objects SET state = 2, changed = 'epoch' WHERE namespace = $1 AND state = 0 AND changed <= now() - $2::interval`, namespace, age)
}

// RecordOrphans implements storeapi.ObjectStore.
func (s *Store) RecordOrphans(ctx context.Context, namespace string, ids []string) (int, error) {
	rows, err := execOn(ctx, s.crossTenant(forObjects), `
		INSERT INTO objects (tenant, blob, id, namespace, state)
		SELECT $1, '', listed.id, $2, 2 FROM unnest($3::text[]) AS listed (id)
		WHERE (SELECT true FROM objects o WHERE o.id = listed.id LIMIT 1) IS NULL
		ON CONFLICT DO NOTHING`, storeapi.StoreKeys, namespace, ids)
	return int(rows), err
}

// IsUploading implements storeapi.ObjectStore.
func (s *Store) IsUploading(ctx context.Context, id string) (uploading bool, err error) {
	err = queryRowOn(ctx, s.crossTenant(forObjects), `SELECT coalesce(min(state), 2) = 0 FROM objects WHERE id = $1`,
		[]any{id}, &uploading)
	return uploading, err
}

// CountObjects implements storeapi.ObjectStore.
func (s *Store) CountObjects(ctx context.Context) ([]storeapi.ObjectCount, error) {
	return collect(
		ctx,
		s.crossTenant(forObjects),
		`SELECT namespace, state, count(*), sum(size)::bigint FROM objects GROUP BY 1, 2`,
		nil,
		pgx.RowToStructByPos[storeapi.ObjectCount],
	)
}

// LargeBlobs implements storeapi.ObjectStore.
func (s *Store) LargeBlobs(
	ctx context.Context,
	after storeapi.BlobRef,
	size int64,
	inBucket bool,
	limit int,
) (list []storeapi.BlobRef, next storeapi.BlobRef, err error) {
	seen, err := collect(ctx, s.crossTenant(forObjects), `
		SELECT tenant, id, size > $3 AND ready AND NOT deleted AND note IS NOT NULL
			AND $4 = coalesce((SELECT bool_or(state = 1) FROM objects o WHERE o.tenant = b.tenant AND o.blob = b.id), false)
		FROM blobs b WHERE (tenant, id) > ($1, $2) ORDER BY tenant, id LIMIT $5`,
		[]any{after.Tenant, after.ID, size, inBucket, limit}, func(r pgx.CollectableRow) (wanted bool, err error) {
			if err = r.Scan(&next.Tenant, &next.ID, &wanted); wanted {
				list = append(list, next)
			}
			return wanted, err
		})
	if len(seen) < limit {
		next = storeapi.BlobRef{}
	}
	return list, next, err
}

// AddNamespace implements storeapi.ObjectStore.
func (s *Store) AddNamespace(ctx context.Context, id string) error {
	return execute(ctx, s.crossTenant(forObjects),
		`INSERT INTO object_namespaces (id, owner) VALUES ($1, $1) ON CONFLICT DO NOTHING`, id)
}

// Namespaces implements storeapi.ObjectStore.
func (s *Store) Namespaces(ctx context.Context) ([]storeapi.Namespace, error) {
	return collect(ctx, s.crossTenant(forObjects), `
		SELECT id, owner, (SELECT changed FROM objects WHERE namespace = n.id ORDER BY state, changed LIMIT 1) IS NOT NULL
		FROM object_namespaces n ORDER BY id`, nil, pgx.RowToStructByPos[storeapi.Namespace])
}

// AdoptNamespaces implements storeapi.ObjectStore.
func (s *Store) AdoptNamespaces(ctx context.Context, owner string) error {
	return execute(ctx, s.crossTenant(forObjects), `UPDATE object_namespaces SET owner = $1`, owner)
}

// ClaimListing implements storeapi.ObjectStore.
func (s *Store) ClaimListing(ctx context.Context, namespace string, interval time.Duration) (bool, error) {
	rows, err := execOn(ctx, s.crossTenant(forObjects),
		`UPDATE object_namespaces SET listed = now() WHERE id = $1 AND listed <= now() - $2::interval`,
		namespace, interval)
	return rows > 0, err
}
