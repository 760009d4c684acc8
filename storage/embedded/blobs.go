package embedded

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"database/sql"
	"encoding/hex"
	"errors"
	"fmt"
	"hash"
	"io"
	"os"
	"sync"

	"github.com/google/uuid"

	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/storage/crashpoint"
)

// blobInline is the size of the largest blob that is stored in the database: 64 KiB plus the overhead of
// encryption. Such a blob joins a group commit instead of costing two fsyncs and its own file.
const blobInline = 64<<10 + 512

const insertBlob = `INSERT INTO blobs (tenant, id, size, sha256, created, data, note) VALUES (?, ?, ?, ?, ?, ?, ?)`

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
	if err := cmp.Or(ctx.Err(), s.checkFreeSpace()); err != nil {
		return nil, err
	}
	id, err := uuid.NewRandom()
	if err != nil {
		return nil, fmt.Errorf("embedded: new blob id: %w", err)
	}
	w := &blobWriter{s: s, tenant: tenant, id: id.String(), hash: sum}
	if !s.files.begin(w) {
		return nil, errClosed()
	}
	return w, nil
}

// blobWriter keeps small blobs in memory and spills larger ones into a temporary file.
type blobWriter struct {
	s      *Store
	tenant string
	id     string

	mu       sync.Mutex
	hash     hash.Hash // nil for an encrypted blob, which is authenticated when it is decrypted
	size     int64
	small    []byte
	file     *os.File // nil while the blob is small
	writeErr error    // the first failed write; the blob cannot be completed after it
	finished bool
}

var errBlobFinished = errors.New("embedded: the blob is already committed or aborted")

// Write implements io.Writer.
func (w *blobWriter) Write(p []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.finished {
		return 0, errBlobFinished
	}
	if w.writeErr != nil {
		return 0, w.writeErr
	}
	n, err := w.store(p)
	if w.hash != nil {
		w.hash.Write(p[:n])
	}
	w.size += int64(n)
	if err != nil {
		w.writeErr = fileError(err)
	}
	return n, w.writeErr
}

func (w *blobWriter) store(p []byte) (int, error) {
	if w.file == nil && len(w.small)+len(p) <= blobInline {
		w.small = append(w.small, p...)
		return len(p), nil
	}
	if w.file == nil {
		f, err := w.s.files.createTemp(w.id)
		if err != nil {
			return 0, err
		}
		w.file = f
		if _, err := f.Write(w.small); err != nil {
			return 0, err
		}
		w.small = nil
	}
	if err := w.s.checkFreeSpace(); err != nil {
		return 0, err // stop before the upload fills the disk
	}
	return w.file.Write(p)
}

// Commit implements storeapi.BlobWriter. A large blob's file is durable before its row is inserted. A crash in
// between leaves an orphaned file, which is garbage collected, but never a row without a file.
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

func (w *blobWriter) commit(ctx context.Context, info storeapi.BlobInfo, note []byte) error {
	if w.finished {
		return errBlobFinished
	}
	if err := cmp.Or(w.writeErr, ctx.Err()); err != nil {
		return err
	}
	w.finished = true
	defer w.s.files.end(w.id)
	var data []byte
	if w.file == nil {
		data = blob(w.small)
	} else if err := w.s.files.publish(w.file, w.id); err != nil {
		return fileError(err)
	}
	created := micros(w.s.now())
	err := w.s.exec(
		ctx,
		w.tenant,
		256+len(data),
		insertBlob,
		w.tenant,
		w.id,
		info.Size,
		info.SHA256,
		created,
		data,
		note,
	)
	if err != nil && w.file != nil && !errors.Is(err, storeapi.ErrInDoubt) {
		w.s.removeFile(w.tenant, w.id)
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
	w.finished = true
	if w.file != nil {
		if err := w.s.files.discard(w.file); err != nil {
			w.s.log.Warn("failed to remove the temporary file of an aborted blob; garbage collection will remove it",
				"err", err)
		}
	}
	w.s.files.end(w.id)
}

// OpenBlob implements storeapi.BlobStore. Reading to the end verifies the hash, and returns ErrCorrupt instead
// of io.EOF on a mismatch.
func (s *Store) OpenBlob(ctx context.Context, tenant, id string) (io.ReadCloser, storeapi.BlobInfo, error) {
	body, info, _, err := s.OpenSealedBlob(ctx, tenant, id)
	return body, info, err
}

// OpenSealedBlob implements storeapi.SealedStore.
func (s *Store) OpenSealedBlob(
	ctx context.Context,
	tenant, id string,
) (io.ReadCloser, storeapi.BlobInfo, []byte, error) {
	none := storeapi.BlobInfo{}
	if err := checkKeys("tenant", tenant); err != nil {
		return nil, none, nil, err
	}
	info := storeapi.BlobInfo{ID: id}
	var data, note []byte
	var inFile bool
	owner := storeapi.Identity{Tenant: tenant}
	err := s.read.row(ctx, `
		SELECT size, sha256, data IS NULL, data, note, owner_kind, owner_id FROM blobs WHERE tenant = ?1 AND id = ?2`,
		[]any{tenant, id}, &info.Size, &info.SHA256, &inFile, &data, &note, &owner.Kind, &owner.ID)
	if errors.Is(err, sql.ErrNoRows) {
		return nil, none, nil, fmt.Errorf("%w: blob", storeapi.ErrNotFound)
	}
	if err != nil {
		return nil, none, nil, err
	}
	src := io.NopCloser(bytes.NewReader(data))
	if inFile {
		if src, err = s.openFile(ctx, owner, id); err != nil {
			return nil, none, nil, err
		}
	}
	r := &blobReader{src: src, info: info}
	if note == nil {
		r.hash = sha256.New()
	}
	return r, info, note, nil
}

// openFile opens a blob's file. If the file is missing, either the blob was deleted since its row was read or
// the folder is damaged.
func (s *Store) openFile(ctx context.Context, owner storeapi.Identity, id string) (io.ReadCloser, error) {
	f, err := s.files.openTracked(owner, id)
	if err == nil {
		return f, nil
	}
	if !errors.Is(err, os.ErrNotExist) {
		return nil, fmt.Errorf("%w: %w", storeapi.ErrUnavailable, err)
	}
	var one int
	rowErr := s.read.row(ctx, `SELECT 1 FROM blobs WHERE tenant = ?1 AND id = ?2`, []any{owner.Tenant, id}, &one)
	switch {
	case errors.Is(rowErr, sql.ErrNoRows):
		return nil, fmt.Errorf("%w: blob", storeapi.ErrNotFound)
	case rowErr != nil:
		return nil, rowErr
	}
	return nil, fmt.Errorf("%w: the file of blob %s is missing", storeapi.ErrCorrupt, id)
}

type blobReader struct {
	src  io.ReadCloser
	hash hash.Hash // nil for an encrypted blob, which is authenticated when it is decrypted
	info storeapi.BlobInfo
}

// Read implements io.Reader.
func (r *blobReader) Read(p []byte) (int, error) {
	n, err := r.src.Read(p)
	if r.hash != nil {
		r.hash.Write(p[:n])
	}
	switch {
	case err == nil:
	case errors.Is(err, os.ErrClosed): // by PurgeDeleted
		err = fmt.Errorf("%w: blob %s was erased", storeapi.ErrNotFound, r.info.ID)
	case !errors.Is(err, io.EOF):
		err = fmt.Errorf("%w: %w", storeapi.ErrUnavailable, err)
	case r.hash != nil && hex.EncodeToString(r.hash.Sum(nil)) != r.info.SHA256:
		err = fmt.Errorf("%w: blob %s does not match its hash", storeapi.ErrCorrupt, r.info.ID)
	}
	return n, err
}

// Close implements io.Closer.
func (r *blobReader) Close() error { return r.src.Close() }

// DeleteBlob implements storeapi.BlobStore. Open readers can finish. It also removes a file that a crash left
// without its row.
func (s *Store) DeleteBlob(ctx context.Context, tenant, id string) error {
	if err := checkKeys("tenant", tenant); err != nil {
		return err
	}
	if uuid.Validate(id) != nil { // no blob has such an ID, and it must not become a path
		return ctx.Err()
	}
	var inFile bool
	err := s.write(ctx, tenant, 256, func(t *txn) error {
		found, err := t.row(`DELETE FROM blobs WHERE tenant = ?1 AND id = ?2 RETURNING data IS NULL`,
			[]any{tenant, id}, &inFile)
		if err != nil || found {
			return err
		}
		var one int
		foreign, err := t.row(`SELECT 1 FROM blobs WHERE id = ?1 AND data IS NULL`, []any{id}, &one)
		inFile = !foreign && !s.files.writing(id)
		return err
	})
	if err != nil && inFile { // the deletion may have committed
		s.files.swept.Store(false)
	}
	if err != nil || !inFile {
		return err
	}
	crashpoint.Here("blob file")
	s.removeFile(tenant, id)
	return nil
}

// removeFile removes the file of a blob that has no row any more; a failure
// leaves it to garbage collection or PurgeDeleted.
func (s *Store) removeFile(tenant, id string) {
	if s.pins.deferRemoval(tenant, id) {
		return
	}
	if err := s.files.remove(id); err != nil {
		s.files.swept.Store(false)
		s.log.Warn("failed to remove the file of a deleted blob; garbage collection will remove it",
			"blob", id, "err", err)
	}
}

// ClaimedBlobs implements storeapi.BlobStore.
func (s *Store) ClaimedBlobs(ctx context.Context, id storeapi.Identity, after string, limit int) ([]string, error) {
	if err := checkKeys("tenant", id.Tenant); err != nil {
		return nil, err
	}
	return queryAll(ctx, s.read, `
		SELECT id FROM blobs WHERE tenant = ?1 AND owner_kind = ?2 AND owner_id = ?3 AND id > ?4 ORDER BY id LIMIT ?5`,
		[]any{id.Tenant, id.Kind, id.ID, after, limit}, oneColumn[string])
}
