package postgres

import (
	"context"
	"slices"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/storage/internal/smallblob"
)

// PutBlobs implements storeapi.BlobStore.
func (s *Store) PutBlobs(ctx context.Context, tenant string, contents [][]byte) ([]storeapi.BlobInfo, error) {
	return smallblob.Put(ctx, s, tenant, contents, smallblob.Plain)
}

// ReadBlobs implements storeapi.BlobStore.
func (s *Store) ReadBlobs(ctx context.Context, tenant string, ids []string) (map[string][]byte, error) {
	return smallblob.Read(ctx, s, tenant, ids)
}

// DeleteBlobs implements storeapi.BlobStore.
func (s *Store) DeleteBlobs(ctx context.Context, tenant string, ids []string) error {
	if err := checkKeys("tenant", tenant); err != nil {
		return err
	}

	// In order, so that concurrent deletions cannot deadlock. No blob has an id that is not a UUID.
	ids = slices.DeleteFunc(slices.Sorted(slices.Values(ids)), func(id string) bool { return uuid.Validate(id) != nil })

	for part := range slices.Chunk(ids, partRows) {
		var deleted []string
		err := s.bulk.forTenant(tenant).transact(ctx, func(ctx context.Context, tx querier) (err error) {
			deleted, err = dropSmallBlobs(ctx, tx, tenant, part)
			return err
		})

		slices.Sort(deleted)
		for _, id := range part {
			if _, isDeleted := slices.BinarySearch(deleted, id); err == nil && !isDeleted {
				err = s.DeleteBlob(ctx, tenant, id)
			}
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// dropSmallBlobs removes those of some blobs that are small, complete and without a read lease, and returns their ids.
func dropSmallBlobs(ctx context.Context, tx querier, tenant string, ids []string) ([]string, error) {
	ctids, small, err := lockRows(ctx, tx, `
		SELECT b.* FROM unnest($2::text[]) AS i (id), LATERAL (
			SELECT ctid, id FROM blobs
			WHERE tenant = $1 AND id = i.id AND (ready AND parts = 1 AND size <= $3 AND read_until <= now()) IS TRUE
			FOR UPDATE) AS b`,
		tenant, ids, storeapi.MaxSmallBlob)
	if err != nil || len(small) == 0 {
		return nil, err
	}

	_, err = deleteRows(ctx, tx, "blob_parts", `
		SELECT p.* FROM unnest($2::text[]) AS i (id), LATERAL (
			SELECT ctid, id FROM blob_parts WHERE tenant = $1 AND id = i.id FOR UPDATE) AS p`,
		tenant, small)
	if err != nil {
		return nil, err
	}

	_, err = tx.Exec(ctx, `DELETE FROM blobs WHERE ctid = ANY ($1::tid[])`, ctids)
	return small, err
}

// PutSmallBlobs implements storeapi.SealedStore.
func (s *Store) PutSmallBlobs(ctx context.Context, tenant string, blobs []storeapi.SmallBlob) error {
	if err := checkKeys("tenant", tenant); err != nil {
		return err
	}
	for part := range slices.Chunk(blobs, partRows) {
		err := execute(ctx, s.bulk.forTenant(tenant), `WITH b AS (
				INSERT INTO blobs (tenant, ready, parts, id, size, sha256, note)
				SELECT $1, true, 1, b.* FROM unnest($2::text[], $3::bigint[], $4::text[], $5::bytea[]) AS b)
				INSERT INTO blob_parts (tenant, part, id, data) SELECT $1, 0, p.* FROM unnest($2::text[], $6::bytea[]) AS p`, tenant,
			column(part, func(b *storeapi.SmallBlob) string { return b.ID }),
			column(part, func(b *storeapi.SmallBlob) int64 { return b.Size }),
			column(part, func(b *storeapi.SmallBlob) string { return b.SHA256 }),
			column(part, func(b *storeapi.SmallBlob) []byte { return b.Note }),
			column(part, func(b *storeapi.SmallBlob) []byte { return blob(b.Data) }))
		if err != nil {
			return err
		}
	}
	return nil
}

// SmallBlobs implements storeapi.SealedStore.
func (s *Store) SmallBlobs(ctx context.Context, tenant string, ids []string) ([]storeapi.SmallBlob, error) {
	if err := checkKeys("tenant", tenant); err != nil {
		return nil, err
	}
	return collect(ctx, s.bulk.forTenant(tenant), `
		SELECT i.id, b.size, b.sha256, b.note, p.data FROM unnest($2::text[]) AS i (id),
		LATERAL (SELECT size, sha256, note FROM blobs
			WHERE tenant = $1 AND id = i.id AND (ready AND NOT deleted AND parts = 1 AND size <= $3) IS TRUE LIMIT 1) AS b,
		LATERAL (SELECT data FROM blob_parts WHERE tenant = $1 AND id = i.id AND part = 0 LIMIT 1) AS p`,
		[]any{tenant, ids, storeapi.MaxSmallBlob}, func(r pgx.CollectableRow) (b storeapi.SmallBlob, err error) {
			err = r.Scan(&b.ID, &b.Size, &b.SHA256, &b.Note, &b.Data)
			return b, err
		})
}

// AddAttempts implements storeapi.ChunkStore, in one statement.
func (s *Store) AddAttempts(
	ctx context.Context,
	f storeapi.Fence,
	sc storeapi.Scope,
	attempts []storeapi.AttemptChunks,
) error {
	var rows []storeapi.Chunk
	var owners []string // the attempt of each row
	for _, a := range attempts {
		if err := checkAttempt(f, a.In(sc), a.Chunks); err != nil {
			return err
		}
		for _, row := range a.Chunks {
			rows, owners = append(rows, row), append(owners, a.ID)
		}
	}
	args := scopeGuardArgs(f, sc, false, sc.UID,
		column(attempts, func(a *storeapi.AttemptChunks) string { return a.ID }),
		column(attempts, func(a *storeapi.AttemptChunks) string { return a.Document }),
		column(attempts, func(a *storeapi.AttemptChunks) int64 { return a.Version }), owners)
	return execute(ctx, s.bulk.forTenant(sc.Tenant), `WITH guard AS MATERIALIZED (SELECT `+scopeGuard+`), a AS (
			INSERT INTO attempts (tenant, uid, attempt, document, version)
			SELECT $3, $8, a.* FROM guard, unnest($9::text[], $10::text[], $11::bigint[]) AS a)
			INSERT INTO chunks (tenant, uid, attempt, ordinal, hash, model, start_at, end_at, page, kind, language, headings, text, layout)
			SELECT $3, $8, c.* FROM guard, unnest($12::text[], $13::bigint[], $14::text[], $15::text[], $16::bigint[], $17::bigint[], $18::bigint[],
				$19::smallint[], $20::text[], $21::text[], $22::bytea[], $23::text[]) AS c`, append(args, chunkColumnsOf(rows)...)...)
}
