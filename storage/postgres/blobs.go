package postgres

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"hash"
	"sync"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/outage"
	"granary.dev/granary/storage/backup"
)

// blobPart is the size of one part of a blob, in bytes. A reader or writer holds one part in memory.
const blobPart = backup.BlobPartSize

// CreateBlob implements storeapi.BlobStore.
func (s *Store) CreateBlob(ctx context.Context, tenant string) (storeapi.BlobWriter, error) {
	w, err := s.createBlob(ctx, tenant, sha256.New())
	if err != nil {
		return nil, err
	}
	return w, nil
}

// CreateSealedBlob implements storeapi.SealedStore.
func (s *Store) CreateSealedBlob(ctx context.Context, tenant string) (storeapi.SealedBlobWriter, error) {
	w, err := s.createBlob(ctx, tenant, nil)
	if err != nil {
		return nil, err
	}
	return w, nil
}

func (s *Store) createBlob(ctx context.Context, tenant string, sum hash.Hash) (*blobWriter, error) {
	if err := checkKeys("tenant", tenant); err != nil {
		return nil, err
	}
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	id, err := uuid.NewRandom()
	if err != nil {
		return nil, fmt.Errorf("postgres: new blob id: %w", err)
	}
	// Write has no context, and must not fail because this one ended. Callers cancel with Abort.
	return &blobWriter{s: s, ctx: context.WithoutCancel(ctx), tenant: tenant, id: id.String(), hash: sum}, nil
}

// blobWriter stores each part as soon as it is full. The blob's row is inserted with the first part, and is
// marked ready by Commit. A blob that is never committed is garbage collected like any unclaimed blob.
type blobWriter struct {
	s      *Store
	ctx    context.Context
	tenant string
	id     string

	mu       sync.Mutex
	hash     hash.Hash // nil for an encrypted blob, which is authenticated when it is decrypted
	size     int64
	part     []byte
	parts    int64
	writeErr error // the first failed write; the blob cannot be completed after it
	finished bool
}

var errBlobFinished = fmt.Errorf("%w: the blob is already committed or aborted", ErrInvalid)

// Write implements io.Writer.
func (w *blobWriter) Write(p []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.finished {
		return 0, errBlobFinished
	}
	n := 0
	for w.writeErr == nil && n < len(p) {
		if len(w.part) == blobPart {
			w.writeErr = w.flush()
			continue
		}
		take := min(len(p)-n, blobPart-len(w.part))
		w.reserve(len(w.part) + take)
		w.part = append(w.part, p[n:n+take]...)
		if w.hash != nil {
			w.hash.Write(p[n : n+take])
		}
		w.size += int64(take)
		n += take
	}
	return n, w.writeErr
}

// reserve grows the buffer to hold size bytes. It doubles the capacity, up to one part.
func (w *blobWriter) reserve(size int) {
	if size > cap(w.part) {
		grown := make([]byte, len(w.part), min(blobPart, max(size, 2*cap(w.part), 4096)))
		copy(grown, w.part)
		w.part = grown
	}
}

// flush writes a full part. The first flush also inserts the blob's row.
func (w *blobWriter) flush() error {
	query := `
		INSERT INTO blob_parts (tenant, id, part, data)
		SELECT tenant, id, $3::bigint, $4::bytea FROM blobs WHERE tenant = $1 AND id = $2 AND NOT ready AND NOT deleted`
	if w.parts == 0 {
		query = `
			WITH b AS (INSERT INTO blobs (tenant, id, ready, size, sha256, parts)
			           VALUES ($1, $2, false, 0, '', 0) RETURNING tenant, id)
			INSERT INTO blob_parts (tenant, id, part, data) SELECT tenant, id, $3::bigint, $4::bytea FROM b`
	}
	if err := w.writePart(w.ctx, query, w.tenant, w.id, w.parts, w.part); err != nil {
		return fmt.Errorf("%w: part of a blob: %w", storeapi.ErrUnavailable, err)
	}
	w.parts++
	w.part = w.part[:0]
	return nil
}

// writePart runs a statement that inserts the next part. If the database stops during it, a request waits until it is
// back. The part's row then shows whether the statement took effect.
func (w *blobWriter) writePart(ctx context.Context, query string, args ...any) (err error) {
	pool := w.s.bulk.forTenant(w.tenant)

	outage.Hold(ctx, w.tenant, func() (again bool) {
		if errors.Is(err, storeapi.ErrInDoubt) {
			const find = `SELECT EXISTS (SELECT FROM blob_parts WHERE tenant = $1 AND id = $2 AND part = $3)`
			var isStored bool
			if queryRowOn(ctx, pool, find, []any{w.tenant, w.id, w.parts}, &isStored) != nil {
				return true
			}
			if isStored {
				err = nil
				return false
			}
		}

		var rows int64
		if rows, err = execOn(ctx, pool, query, args...); err == nil && rows != 1 {
			err = errBlobCollected
		}
		return errors.Is(err, storeapi.ErrInDoubt)
	})
	return err
}

var errBlobCollected = fmt.Errorf("%w: the blob took too long to write and was garbage collected",
	storeapi.ErrUnavailable)

// Commit implements storeapi.BlobWriter.
func (w *blobWriter) Commit(ctx context.Context) (storeapi.BlobInfo, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	info := storeapi.BlobInfo{ID: w.id, Size: w.size, SHA256: hex.EncodeToString(w.hash.Sum(nil))}
	if err := w.commit(ctx, info, nil); err != nil {
		return storeapi.BlobInfo{}, err
	}
	return info, nil
}

// ID implements storeapi.SealedBlobWriter.
func (w *blobWriter) ID() string { return w.id }

// CommitSealed implements storeapi.SealedBlobWriter.
func (w *blobWriter) CommitSealed(ctx context.Context, size int64, note []byte) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.commit(ctx, storeapi.BlobInfo{ID: w.id, Size: size}, blob(note))
}

// commit writes the last part and marks the blob ready, in one statement. For a single-part blob, that
// statement also inserts the row.
func (w *blobWriter) commit(ctx context.Context, info storeapi.BlobInfo, note []byte) error {
	if w.finished {
		return errBlobFinished
	}
	if err := cmp.Or(w.writeErr, ctx.Err()); err != nil {
		return err
	}
	w.finished = true
	head := `UPDATE blobs SET ready = true, size = $5::bigint, sha256 = $6::text, note = $7::bytea, parts = $3::bigint + 1
		WHERE tenant = $1 AND id = $2 AND NOT ready AND NOT deleted RETURNING tenant, id`
	if w.parts == 0 {
		head = `INSERT INTO blobs (tenant, id, ready, size, sha256, note, parts)
			VALUES ($1, $2, true, $5::bigint, $6::text, $7::bytea, $3::bigint + 1) RETURNING tenant, id`
	}
	err := w.writePart(ctx, `WITH b AS (`+head+`)
			INSERT INTO blob_parts (tenant, id, part, data) SELECT tenant, id, $3::bigint, $4::bytea FROM b`,
		w.tenant, w.id, w.parts, blob(w.part), info.Size, info.SHA256, note)
	w.part = nil
	if err != nil && !errors.Is(err, storeapi.ErrInDoubt) {
		w.discard()
	}
	return err
}

// Abort implements storeapi.BlobWriter.
func (w *blobWriter) Abort() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.finished {
		return
	}
	w.finished, w.part = true, nil
	w.discard()
}

// discard removes the parts that were written. If that fails, garbage collection removes them.
func (w *blobWriter) discard() {
	if w.parts == 0 && w.writeErr == nil {
		return
	}
	if err := w.s.DeleteBlob(w.ctx, w.tenant, w.id); err != nil {
		w.s.log.Warn("failed to remove the parts of an aborted blob; garbage collection will remove them",
			"blob", w.id, "err", err)
	}
}

// DeleteBlob implements storeapi.BlobStore. It removes the bytes immediately unless a
// read lease holds them. Then garbage collection or PurgeDeleted removes them.
func (s *Store) DeleteBlob(ctx context.Context, tenant, id string) error {
	if err := checkKeys("tenant", tenant); err != nil {
		return err
	}
	if uuid.Validate(id) != nil { // no blob can have such an ID
		return ctx.Err()
	}
	var unleased bool // it exists and has no read lease
	err := s.bulk.forTenant(tenant).write(ctx, func(ctx context.Context, q querier) error {
		err := q.QueryRow(ctx, `
			UPDATE blobs SET deleted = true WHERE tenant = $1 AND id = $2 RETURNING read_until <= now()`,
			tenant, id).Scan(&unleased)
		if isNoRows(err) {
			return nil
		}
		return err
	})
	if err != nil || !unleased {
		return err
	}
	return s.purgeBlob(context.WithoutCancel(ctx), tenant, id)
}

// ClaimedBlobs implements storeapi.BlobStore.
func (s *Store) ClaimedBlobs(ctx context.Context, id storeapi.Identity, after string, limit int) ([]string, error) {
	if err := checkKeys("tenant", id.Tenant); err != nil {
		return nil, err
	}
	if err := checkText("kind", id.Kind, "id", id.ID, "blob", after); err != nil {
		return nil, err
	}
	return collect(
		ctx,
		s.bulk.forTenant(id.Tenant),
		`
		SELECT id FROM blobs WHERE tenant = $1 AND owner_kind BETWEEN $2 AND $2 AND owner_id = $3 AND id > $4 AND NOT deleted
		ORDER BY owner_kind, id LIMIT $5`,
		[]any{
			id.Tenant,
			id.Kind,
			id.ID,
			after,
			limit,
		},
		func(r pgx.CollectableRow) (blob string, err error) { return blob, r.Scan(&blob) },
	)
}

// purgeBlob removes a deleted blob, starting with its parts. If a writer adds a part concurrently, the row
// stays until the next garbage collection.
func (s *Store) purgeBlob(ctx context.Context, tenant, id string) error {
	err := execInBatches(ctx, s.bulk.forTenant(tenant), partBatchSize, `
		DELETE FROM blob_parts WHERE tenant = $1 AND id = $2 AND part < (
			SELECT part + $3 FROM blob_parts WHERE tenant = $1 AND id = $2 ORDER BY part LIMIT 1)`, tenant, id)
	if err == nil {
		err = execute(
			ctx,
			s.bulk.forTenant(tenant),
			`DELETE FROM blobs WHERE tenant = $1 AND id = $2 AND deleted IS TRUE`,
			tenant,
			id,
		)
	}
	if sqlState(err) == codeForeignKey {
		return nil
	}
	return err
}

// purgeBlobs removes the blobs that are deleted and that no reader has open.
func (s *Store) purgeBlobs(ctx context.Context) error {
	type key struct{ tenant, id string }
	total := 0
	start := time.Now()
	for n := rowBatchSize; n >= rowBatchSize; {
		list, err := collect(
			ctx,
			s.crossTenant(forCollection),
			`SELECT tenant, id FROM blobs WHERE deleted AND read_until <= now() LIMIT $1`,
			[]any{rowBatchSize},
			func(r pgx.CollectableRow) (k key, err error) { return k, r.Scan(&k.tenant, &k.id) },
		)
		if err != nil {
			return err
		}
		for _, k := range list {
			if err := s.purgeBlob(ctx, k.tenant, k.id); err != nil {
				return err
			}
		}
		n = len(list)
		total += n
	}
	if total > 0 {
		s.log.Info("removed unclaimed and deleted blobs", "count", total, "took", time.Since(start))
	}
	return nil
}
