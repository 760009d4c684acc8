package embedded

import (
	"context"
	"database/sql"
	"time"

	"granary.dev/granary/internal/domain/storeapi"
)

// ErasableObjects implements storeapi.ObjectStore.
func (s *Store) ErasableObjects(ctx context.Context, id storeapi.Identity, limit int) ([]storeapi.Object, error) {
	return s.deletedObjects(
		ctx,
		`INDEXED BY objects_erasable WHERE state = 2 AND owner_id IN ('', ?3) AND tenant = ?1 AND owner_kind IN ('', ?2) LIMIT ?4`,
		id.Tenant,
		id.Kind,
		id.ID,
		limit,
	)
}

// ExpiredObjects implements storeapi.ObjectStore.
func (s *Store) ExpiredObjects(
	ctx context.Context,
	namespace string,
	age, unclaimedAge time.Duration,
	limit int,
) ([]storeapi.Object, error) {
	list, err := s.deletedObjects(ctx, `WHERE namespace = ?1 AND state = 2 AND changed <= ?2 LIMIT ?3`,
		namespace, micros(s.now().Add(-age)), limit)
	if err != nil || len(list) > 0 {
		return list, err
	}
	return s.deletedObjects(
		ctx,
		`INDEXED BY objects_erasable WHERE state = 2 AND owner_id = '' AND blob <> '' AND namespace = ?1 AND changed <= ?2 LIMIT ?3`,
		namespace,
		micros(s.now().Add(-unclaimedAge)),
		limit,
	)
}

// deletedObjects lists deleted objects if no backup needs them. A backup pins before its snapshot, so
// one that begins after the check sees them as deleted.
func (s *Store) deletedObjects(ctx context.Context, filter string, args ...any) (list []storeapi.Object, err error) {
	list, err = queryAll(ctx, s.read, `SELECT tenant, blob, namespace, id, size FROM objects `+filter, args,
		func(o *storeapi.Object) []any { return []any{&o.Tenant, &o.Blob, &o.Namespace, &o.ID, &o.Size} })
	if len(list) > 0 && s.pins.isPinned() {
		return nil, storeapi.ErrBackupRunning
	}
	return list, err
}

// ForgetObjects implements storeapi.ObjectStore.
func (s *Store) ForgetObjects(ctx context.Context, list []storeapi.Object) error {
	return s.write(ctx, "", stepCost, func(t *txn) error {
		for _, o := range list {
			if err := t.exec(`DELETE FROM objects WHERE id = ?1 AND state = 2`, o.ID); err != nil {
				return err
			}
		}
		return nil
	})
}

// AbandonUploads implements storeapi.ObjectStore.
func (s *Store) AbandonUploads(ctx context.Context, namespace string, age time.Duration) error {
	return s.exec(ctx, "", 256,
		`UPDATE objects SET state = 2, changed = 0 WHERE namespace = ?1 AND state = 0 AND changed <= ?2`,
		namespace, micros(s.now().Add(-age)))
}

// RecordOrphans implements storeapi.ObjectStore.
func (s *Store) RecordOrphans(ctx context.Context, namespace string, ids []string) (orphans int, err error) {
	now := micros(s.now())
	err = s.write(ctx, "", stepCost, func(t *txn) error {
		orphans = 0
		for _, id := range ids {
			n, err := t.execCount(
				`INSERT INTO objects (tenant, blob, id, namespace, state, changed) VALUES (?1, '', ?2, ?3, 2, ?4) ON CONFLICT DO NOTHING`,
				storeapi.StoreKeys,
				id,
				namespace,
				now,
			)
			if err != nil {
				return err
			}
			orphans += int(n)
		}
		return nil
	})
	return orphans, err
}

// IsUploading implements storeapi.ObjectStore.
func (s *Store) IsUploading(ctx context.Context, id string) (uploading bool, err error) {
	err = s.read.row(ctx, `SELECT EXISTS (SELECT 1 FROM objects WHERE id = ?1 AND state = 0)`, []any{id}, &uploading)
	return uploading, err
}

// CountObjects implements storeapi.ObjectStore.
func (s *Store) CountObjects(ctx context.Context) (list []storeapi.ObjectCount, err error) {
	return queryAll(ctx, s.read, `SELECT namespace, state, count(*), sum(size) FROM objects GROUP BY 1, 2`, nil,
		func(c *storeapi.ObjectCount) []any { return []any{&c.Namespace, &c.State, &c.Count, &c.Bytes} })
}

// LargeBlobs implements storeapi.ObjectStore.
func (s *Store) LargeBlobs(
	ctx context.Context,
	after storeapi.BlobRef,
	size int64,
	inBucket bool,
	limit int,
) (list []storeapi.BlobRef, next storeapi.BlobRef, err error) {
	seen := 0
	err = s.read.each(ctx, `
		SELECT tenant, id, size > ?3 AND note IS NOT NULL AND ?4 = EXISTS (SELECT 1 FROM objects o WHERE o.tenant = b.tenant AND o.blob = b.id AND state = 1)
		FROM blobs b WHERE (tenant, id) > (?1, ?2) ORDER BY tenant, id LIMIT ?5`,
		[]any{after.Tenant, after.ID, size, inBucket, limit}, func(rows *sql.Rows) error {
			var wanted bool
			err := rows.Scan(&next.Tenant, &next.ID, &wanted)
			seen++
			if wanted {
				list = append(list, next)
			}
			return classify(err)
		})
	if seen < limit {
		next = storeapi.BlobRef{}
	}
	return list, next, err
}

// AddNamespace implements storeapi.ObjectStore.
func (s *Store) AddNamespace(ctx context.Context, id string) error {
	return s.exec(ctx, "", 256,
		`INSERT INTO object_namespaces (id, owner, listed) VALUES (?1, ?1, ?2) ON CONFLICT DO NOTHING`,
		id, micros(s.now()))
}

// Namespaces implements storeapi.ObjectStore.
func (s *Store) Namespaces(ctx context.Context) (list []storeapi.Namespace, err error) {
	return queryAll(
		ctx,
		s.read,
		`SELECT id, owner, EXISTS (SELECT 1 FROM objects WHERE namespace = n.id) FROM object_namespaces n ORDER BY id`,
		nil,
		func(n *storeapi.Namespace) []any { return []any{&n.ID, &n.Owner, &n.InUse} },
	)
}

// AdoptNamespaces implements storeapi.ObjectStore.
func (s *Store) AdoptNamespaces(ctx context.Context, owner string) error {
	return s.exec(ctx, "", 256, `UPDATE object_namespaces SET owner = ?1`, owner)
}

// ClaimListing implements storeapi.ObjectStore.
func (s *Store) ClaimListing(ctx context.Context, namespace string, interval time.Duration) (bool, error) {
	now := s.now()
	rows, err := s.execCount(ctx, "", 256, `UPDATE object_namespaces SET listed = ?2 WHERE id = ?1 AND listed <= ?3`,
		namespace, micros(now), micros(now.Add(-interval)))
	return rows > 0, err
}
