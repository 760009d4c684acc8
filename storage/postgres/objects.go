package postgres

import (
	"context"
	"errors"
	"fmt"

	"github.com/jackc/pgx/v5"

	"granary.dev/granary/client/streamio"
	"granary.dev/granary/internal/domain/storeapi"
)

var _ storeapi.ObjectStore = (*Store)(nil)

// In SQL, an object's states are 0 (uploading), 1 (live) and 2 (deleted). A transaction locks a blob
// before its objects, as the trigger of migration 25 does.
const (
	theObject      = ` WHERE tenant = $1 AND blob = $2 AND id = $3`
	makeObjectLive = `UPDATE objects SET state = 1, size = $4, changed = now()` + theObject + ` AND state = 0`
	objectColumns  = `tenant, blob, namespace, id, size`
)

func scanObject(r pgx.CollectableRow) (o storeapi.Object, err error) {
	return o, r.Scan(&o.Tenant, &o.Blob, &o.Namespace, &o.ID, &o.Size)
}

// execOn runs one statement that commits by itself, and returns the number of rows that it changed.
func execOn(ctx context.Context, p runner, query string, args ...any) (rows int64, err error) {
	err = p.write(ctx, func(ctx context.Context, q querier) error {
		tag, err := q.Exec(ctx, query, args...)
		rows = tag.RowsAffected()
		return err
	})
	return rows, err
}

// BeginObject implements storeapi.ObjectStore.
func (s *Store) BeginObject(ctx context.Context, o storeapi.Object) error {
	return execute(ctx, s.bulk.forTenant(o.Tenant),
		`INSERT INTO objects (tenant, blob, id, namespace) VALUES ($1, $2, $3, $4)`,
		o.Tenant, o.Blob, o.ID, o.Namespace)
}

// CommitObject implements storeapi.ObjectStore.
func (s *Store) CommitObject(ctx context.Context, o storeapi.Object, size int64, note, pointer []byte) error {
	rows, err := execOn(ctx, s.bulk.forTenant(o.Tenant), `
		WITH o AS (`+makeObjectLive+` RETURNING tenant, blob),
		b AS (INSERT INTO blobs (tenant, id, ready, size, sha256, note, parts) SELECT tenant, blob, true, $5::bigint, '', $6::bytea, 1 FROM o RETURNING tenant, id)
		INSERT INTO blob_parts (tenant, id, part, data) SELECT tenant, id, 0, $7::bytea FROM b`,
		o.Tenant, o.Blob, o.ID, o.Size, size, blob(note), pointer)
	if err == nil && rows == 0 {
		return fmt.Errorf("%w: upload", storeapi.ErrNotFound)
	}
	return err
}

// HasObject implements storeapi.ObjectStore.
func (s *Store) HasObject(ctx context.Context, o storeapi.Object) (found bool, err error) {
	err = s.queryRow(
		ctx,
		o.Tenant,
		`SELECT EXISTS (SELECT FROM objects`+theObject+`)`,
		[]any{o.Tenant, o.Blob, o.ID},
		&found,
	)
	return found, err
}

// AbandonObject implements storeapi.ObjectStore.
func (s *Store) AbandonObject(ctx context.Context, o storeapi.Object) error {
	return execute(
		ctx,
		s.bulk.forTenant(o.Tenant),
		`UPDATE objects SET state = 2, changed = 'epoch'`+theObject+` AND state = 0`,
		o.Tenant,
		o.Blob,
		o.ID,
	)
}

// SwapBlob implements storeapi.ObjectStore.
func (s *Store) SwapBlob(ctx context.Context, swap storeapi.BlobSwap) (bool, error) {
	var sourceErr error // kept apart, because the pool would treat it as a lost connection
	err := s.bulk.forTenant(swap.Tenant).transact(ctx, func(ctx context.Context, tx querier) error {
		if err := swapObjects(ctx, tx, swap); err != nil {
			return err
		}
		if _, err := tx.Exec(ctx, `DELETE FROM blob_parts WHERE tenant = $1 AND id = $2`,
			swap.Tenant, swap.ID); err != nil {
			return err
		}
		part, parts := make([]byte, blobPart), int64(0)
		for ; ; parts++ {
			n, _, err := streamio.ReadPart(swap.Body, part)
			if err != nil {
				sourceErr = err
				return errBlobChanged
			}
			if n == 0 {
				break
			}
			if _, err := tx.Exec(ctx, `INSERT INTO blob_parts (tenant, id, part, data) VALUES ($1, $2, $3, $4)`,
				swap.Tenant, swap.ID, parts, part[:n]); err != nil {
				return err
			}
		}
		// The old parts are gone, so read leases have nothing left to hold.
		_, err := tx.Exec(
			ctx,
			`UPDATE blobs SET note = $3, parts = $4, read_until = '-infinity' WHERE tenant = $1 AND id = $2`,
			swap.Tenant,
			swap.ID,
			swap.Note,
			parts,
		)
		return err
	})
	if errors.Is(err, errBlobChanged) {
		return false, sourceErr
	}
	return err == nil, err
}

// swapObjects locks the blob and changes the states of its objects, or returns errBlobChanged.
func swapObjects(ctx context.Context, tx querier, swap storeapi.BlobSwap) error {
	var ownerKind, ownerID, live string
	err := tx.QueryRow(
		ctx,
		`SELECT owner_kind, owner_id FROM blobs WHERE tenant = $1 AND id = $2 AND note = $3 AND ready AND NOT deleted FOR UPDATE`,
		swap.Tenant,
		swap.ID,
		swap.OldNote,
	).Scan(
		&ownerKind,
		&ownerID,
	)
	if isNoRows(err) {
		return errBlobChanged
	}
	if err != nil {
		return err
	}
	err = tx.QueryRow(ctx, `
		UPDATE objects SET state = 2, changed = now(), owner_kind = $3, owner_id = $4 WHERE tenant = $1 AND blob = $2 AND state = 1 RETURNING id`,
		swap.Tenant, swap.ID, ownerKind, ownerID).Scan(&live)
	switch {
	case err != nil && !isNoRows(err):
		return err
	case live != swap.OldObject:
		return errBlobChanged
	case swap.Object == nil:
		return nil
	}
	tag, err := tx.Exec(ctx, makeObjectLive, swap.Tenant, swap.ID, swap.Object.ID, swap.Object.Size)
	if err == nil && tag.RowsAffected() == 0 {
		return errBlobChanged
	}
	return err
}

// ErasableObjects implements storeapi.ObjectStore.
func (s *Store) ErasableObjects(ctx context.Context, id storeapi.Identity, limit int) ([]storeapi.Object, error) {
	list, err := collect(ctx, s.bulk.forTenant(id.Tenant), `
		SELECT o.* FROM (VALUES ('', ''), ($2::text, $3::text)) AS g (kind, id), LATERAL (
			SELECT `+objectColumns+` FROM objects
			WHERE state = 2 AND owner_id = g.id AND tenant = $1 AND owner_kind BETWEEN g.kind AND g.kind ORDER BY owner_kind LIMIT $4) o
		LIMIT $4`, []any{id.Tenant, id.Kind, id.ID, limit}, scanObject)
	return s.unlessBackingUp(ctx, list, err)
}

// unlessBackingUp returns deleted objects if no backup needs them. A backup takes its lock before its
// snapshot, so one that begins after this check sees them as deleted.
func (s *Store) unlessBackingUp(ctx context.Context, list []storeapi.Object, err error) ([]storeapi.Object, error) {
	if err != nil || len(list) == 0 {
		return nil, err
	}
	var running bool
	err = queryRowOn(ctx, s.crossTenant(forBackup), `
		SELECT EXISTS (SELECT FROM pg_locks WHERE locktype = 'advisory' AND objsubid = 1 AND (classid::bigint << 32 | objid::bigint) = $1
			AND database = (SELECT oid FROM pg_database WHERE datname = current_database()))`, []any{int64(backupLock)}, &running)
	if err == nil && running {
		err = storeapi.ErrBackupRunning
	}
	if err != nil {
		return nil, err
	}
	return list, nil
}

// execute is execOn for a caller that does not count rows.
func execute(ctx context.Context, p runner, query string, args ...any) error {
	_, err := execOn(ctx, p, query, args...)
	return err
}
