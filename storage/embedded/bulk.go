package embedded

import (
	"cmp"
	"context"
	"database/sql"
	"slices"

	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/storage/internal/smallblob"
)

// batchPartBytes lets the rows of a typical batch of documents share a commit, and with it the pages of a [hashIndex].
const batchPartBytes = 384 << 10

// writeInParts calls insert for consecutive parts of items, each in an operation of bounded size.
func writeInParts[T any](
	ctx context.Context,
	s *Store,
	tenant string,
	items []T,
	size func(T) int,
	insert func(*txn, []T) error,
) error {
	if err := s.checkFreeSpace(); err != nil {
		return err
	}
	for len(items) > 0 {
		n, cost := 0, 0
		for ; n < len(items) && cost < batchPartBytes; n++ {
			cost += 256 + size(items[n])
		}
		part := items[:n]
		if err := s.write(ctx, tenant, cost, func(t *txn) error { return insert(t, part) }); err != nil {
			return err
		}
		items = items[n:]
	}
	return nil
}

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

	for part := range slices.Chunk(ids, deleteRows) {
		deleted, err := s.deleteInlineBlobs(ctx, tenant, part)
		for _, id := range part {
			if err == nil && !deleted[id] {
				err = s.DeleteBlob(ctx, tenant, id)
			}
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// deleteInlineBlobs deletes those of some blobs that have no file, in one commit, and returns their ids.
func (s *Store) deleteInlineBlobs(ctx context.Context, tenant string, ids []string) (map[string]bool, error) {
	deleted := make(map[string]bool, len(ids))
	err := s.write(ctx, tenant, len(ids)*stepCost/deleteRows, func(t *txn) error {
		return t.each(`
			DELETE FROM blobs WHERE rowid IN (
				SELECT b.rowid FROM json_each(?2) j CROSS JOIN blobs b ON b.tenant = ?1 AND b.id = j.value
				WHERE b.data IS NOT NULL)
			RETURNING id`,
			[]any{tenant, jsonList(ids)}, func(rows *sql.Rows) error {
				var id string
				err := rows.Scan(&id)
				deleted[id] = true
				return err
			})
	})
	return deleted, err
}

var insertSmallBlob = newInsert(
	"blobs",
	[]string{"tenant", "created"},
	[]string{"id", "size", "sha256", "data", "note"},
)

// PutSmallBlobs implements storeapi.SealedStore.
func (s *Store) PutSmallBlobs(ctx context.Context, tenant string, blobs []storeapi.SmallBlob) error {
	if err := checkKeys("tenant", tenant); err != nil {
		return err
	}
	created, size := micros(s.now()), func(b storeapi.SmallBlob) int { return len(b.Data) }
	return writeInParts(ctx, s, tenant, blobs, size, func(t *txn, part []storeapi.SmallBlob) error {
		w := t.inserter(insertSmallBlob, tenant, created)
		for _, b := range part {
			if err := w.add(b.ID, b.Size, b.SHA256, blob(b.Data), b.Note); err != nil {
				return err
			}
		}
		return w.flush()
	})
}

// SmallBlobs implements storeapi.SealedStore.
func (s *Store) SmallBlobs(ctx context.Context, tenant string, ids []string) (out []storeapi.SmallBlob, err error) {
	if err := checkKeys("tenant", tenant); err != nil {
		return nil, err
	}
	err = s.read.eachByKey(ctx, `
		SELECT b.id, b.size, b.sha256, b.data, b.note FROM json_each(?2) j
		CROSS JOIN blobs b ON b.tenant = ?1 AND b.id = j.value WHERE b.size <= ?3 AND b.data IS NOT NULL`,
		[]any{tenant, jsonList(ids), storeapi.MaxSmallBlob}, func(rows *sql.Rows) error {
			var b storeapi.SmallBlob
			err := rows.Scan(&b.ID, &b.Size, &b.SHA256, &b.Data, &b.Note)
			out = append(out, b)
			return classify(err)
		})
	return out, err
}

// AddAttempts implements storeapi.ChunkStore.
func (s *Store) AddAttempts(
	ctx context.Context,
	f storeapi.Fence,
	sc storeapi.Scope,
	attempts []storeapi.AttemptChunks,
) error {
	err := checkWriter(f, sc)
	for _, a := range attempts {
		err = cmp.Or(err, checkAttempt(a.In(sc), a.Chunks))
	}
	if err != nil {
		return err
	}
	size := func(a storeapi.AttemptChunks) (n int) {
		for _, c := range a.Chunks {
			n += len(c.Text)
		}
		return n
	}
	return writeInParts(ctx, s, sc.Tenant, attempts, size, func(t *txn, part []storeapi.AttemptChunks) error {
		if err := checkFence(t, f); err != nil {
			return err
		}
		return s.insertAttempts(t, sc, part)
	})
}

var insertAttempt = newInsert("attempts",
	[]string{"tenant", "uid", "pending"},
	[]string{"attempt", "document", "version", "gen", "number"})

// insertAttempts inserts new attempts with all their chunks.
func (s *Store) insertAttempts(t *txn, sc storeapi.Scope, list []storeapi.AttemptChunks) error {
	const notPending = 0
	attempts := t.inserter(insertAttempt, sc.Tenant, sc.UID, notPending)
	chunks := newChunkInserter(t, sc)

	for _, a := range list {
		gen := s.newGen()
		if err := attempts.add(a.ID, a.Document, a.Version, gen, gen); err != nil {
			return err
		}
		if err := chunks.add(gen, gen, a.Chunks); err != nil {
			return err
		}
	}

	if err := attempts.flush(); err != nil {
		return err
	}
	return chunks.flush()
}
