package postgres

import (
	"context"

	"github.com/jackc/pgx/v5"

	"granary.dev/granary/internal/domain/storeapi"
)

// Erase implements storeapi.Store. One commit makes everything invisible, and the rows are then deleted in
// batches. A snapshot at the head is retained, because the owner saved it to record the erasure. If Erase fails
// halfway, another call or garbage collection finishes it. The grain's blobs become unclaimed, so those that
// were not deleted are garbage collected.
func (s *Store) Erase(ctx context.Context, f storeapi.Fence) error {
	if err := checkIdentity(f.Identity); err != nil {
		return err
	}
	var below int64 // the erasure's generation; earlier indexes have lower ones
	err := s.bulk.forTenant(f.Identity.Tenant).transact(ctx, func(ctx context.Context, tx querier) error {
		var err error
		below, err = markErasedOn(ctx, tx, f)
		return err
	})
	if err != nil {
		return err
	}
	return s.purgeGrain(context.WithoutCancel(ctx), f.Identity, below)
}

// PurgeDeleted implements storeapi.Store. It ignores read leases: erasure never waits for a reader.
// It needs no fence, because nothing that it removes can become visible again.
func (s *Store) PurgeDeleted(ctx context.Context, id storeapi.Identity) error {
	if err := checkIdentity(id); err != nil {
		return err
	}
	var current int64
	err := s.queryRow(
		ctx,
		id.Tenant,
		`SELECT coalesce(max(gen), 0) FROM indexes WHERE tenant = $1 AND kind = $2 AND id = $3`,
		[]any{id.Tenant, id.Kind, id.ID},
		&current,
	)
	if err == nil && current > 0 {
		err = s.purgeParts(ctx, id, 0, current)
	}
	if err != nil {
		return err
	}
	for { // until none is listed: purgeBlob keeps a blob whose writer has just added a part
		blobs, err := collect(ctx, s.bulk.forTenant(id.Tenant), `
			SELECT id FROM blobs WHERE tenant = $1 AND deleted AND (owner_kind = '' OR owner_kind = $2 AND owner_id = $3)
			ORDER BY read_until LIMIT $4`,
			[]any{id.Tenant, id.Kind, id.ID, rowBatchSize}, pgx.RowTo[string])
		if err != nil || len(blobs) == 0 {
			return err
		}
		for _, blob := range blobs {
			if err := s.purgeBlob(ctx, id.Tenant, blob); err != nil {
				return err
			}
		}
	}
}

// EndTenant implements storeapi.Store.
func (s *Store) EndTenant(ctx context.Context, f storeapi.Fence) error {
	if err := checkIdentity(f.Identity); err != nil {
		return err
	}
	return s.commits.forTenant(f.Identity.Tenant).write(ctx, func(ctx context.Context, q querier) error {
		tag, err := q.Exec(ctx, `
			UPDATE owner SET former = head WHERE tenant = $1 AND EXISTS (SELECT 1 FROM owner o
				WHERE o.tenant = $1 AND o.kind = $2 AND o.id = $3 AND o.epoch = $4 AND o.activation = $5 AND NOT o.released)`, fenceArgs(f)...)
		if err == nil && tag.RowsAffected() == 0 {
			err = fenced(f)
		}
		return err
	})
}

// markErasedOn hides a grain's data, and must run in a transaction. It locks the owner row first, so that each
// deletion, as a separate statement, sees everything that was committed before.
func markErasedOn(ctx context.Context, q querier, f storeapi.Fence) (below int64, err error) {
	id := f.Identity
	var head int64
	err = q.QueryRow(ctx, `
		UPDATE owner SET erased = head, anchor = hash, erasures = erasures + 1, purging = true
		WHERE tenant = $1 AND kind = $2 AND id = $3 AND epoch = $4 AND activation = $5 AND NOT released
		RETURNING head, nextval('index_gen')`, fenceArgs(f)...).Scan(&head, &below)
	if isNoRows(err) {
		return 0, fenced(f)
	}
	if err != nil {
		return 0, err
	}
	if _, err := q.Exec(ctx, `DELETE FROM snapshots WHERE tenant = $1 AND kind = $2 AND id = $3 AND seq <> $4`,
		id.Tenant, id.Kind, id.ID, head); err != nil {
		return 0, err
	}
	for _, query := range []string{
		`DELETE FROM indexes WHERE tenant = $1 AND kind = $2 AND id = $3`,
		`DELETE FROM indexes WHERE tenant = $1 AND kind = $2::text || '/' || $3::text`,
		`DELETE FROM snapshots WHERE tenant = $1 AND kind = $2::text || '/' || $3::text`,
		`DELETE FROM wakeups WHERE ctid = ANY (ARRAY(
			SELECT ctid FROM wakeups WHERE tenant = $1 AND kind = $2 AND id = $3 AND key <> '` + storeapi.WakeErasing + `' ORDER BY key))`,
		`DELETE FROM dead_letters WHERE tenant = $1 AND kind = $2 AND id = $3`,
		`DELETE FROM counters WHERE tenant = $1 AND kind = $2 AND id = $3`,
		`DELETE FROM files WHERE tenant = $1 AND $2::text = 'tenant' AND $3::text <> ''`,
		`DELETE FROM file_uses WHERE tenant = $1 AND $2::text = 'tenant' AND $3::text <> ''`,
		`DELETE FROM file_uses WHERE ctid = ANY (ARRAY(
			SELECT ctid FROM file_uses WHERE tenant = $1 AND $2::text = 'kb' AND kb BETWEEN $3 AND $3 ORDER BY kb))`,
	} {
		if _, err := q.Exec(ctx, query, id.Tenant, id.Kind, id.ID); err != nil {
			return 0, err
		}
	}
	_, err = changeRows(ctx, q, `UPDATE blobs SET owner_kind = '', owner_id = '' WHERE ctid = ANY ($1::tid[])`, `
		SELECT ctid FROM blobs WHERE tenant = $1 AND owner_kind BETWEEN $2 AND $2 AND owner_id = $3 ORDER BY owner_kind, id FOR UPDATE`,
		id.Tenant, id.Kind, id.ID)
	return below, err
}

// purgeGrain deletes the rows that an erasure has hidden. It needs no fence, because nobody can see them any
// more.
func (s *Store) purgeGrain(ctx context.Context, id storeapi.Identity, below int64) error {
	if err := s.purgeParts(ctx, id, 0, below); err != nil {
		return err
	}
	for _, query := range []string{
		`DELETE FROM events WHERE ctid = ANY (ARRAY(
			SELECT ctid FROM events WHERE tenant = $1 AND kind = $2 AND id = $3
			  AND seq <= (SELECT erased FROM owner WHERE tenant = $1 AND kind = $2 AND id = $3) LIMIT $4))`,
		`DELETE FROM idempotency WHERE ctid = ANY (ARRAY(
			SELECT ctid FROM idempotency WHERE tenant = $1 AND kind = $2 AND id = $3
			  AND erasures < (SELECT erasures FROM owner WHERE tenant = $1 AND kind = $2 AND id = $3) LIMIT $4 FOR UPDATE))`,
	} {
		if err := execInBatches(
			ctx,
			s.bulk.forTenant(id.Tenant),
			rowBatchSize,
			query,
			id.Tenant,
			id.Kind,
			id.ID,
		); err != nil {
			return err
		}
	}
	return execute(ctx, s.bulk.forTenant(id.Tenant), `
			UPDATE owner o SET purging = false
			WHERE tenant = $1 AND kind = $2 AND id = $3 AND purging IS TRUE AND (
				SELECT 1 FROM events e WHERE e.tenant = $1 AND e.kind = $2 AND e.id = $3 AND e.seq <= o.erased LIMIT 1) IS NULL`,
		id.Tenant, id.Kind, id.ID)
}
