package embedded

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/google/uuid"

	"granary.dev/granary/internal/domain/storeapi"
)

var _ storeapi.ObjectStore = (*Store)(nil)

// In SQL, an object's states are 0 (uploading), 1 (live) and 2 (deleted).

// BeginObject implements storeapi.ObjectStore.
func (s *Store) BeginObject(ctx context.Context, o storeapi.Object) error {
	return s.exec(
		ctx,
		o.Tenant,
		256,
		`INSERT INTO objects (tenant, blob, id, namespace, changed) VALUES (?1, ?2, ?3, ?4, ?5)`,
		o.Tenant,
		o.Blob,
		o.ID,
		o.Namespace,
		micros(s.now()),
	)
}

func makeObjectLive(t *txn, o storeapi.Object, now int64) (bool, error) {
	n, err := t.execCount(
		`UPDATE objects SET state = 1, size = ?4, changed = ?5 WHERE tenant = ?1 AND blob = ?2 AND id = ?3 AND state = 0`,
		o.Tenant,
		o.Blob,
		o.ID,
		o.Size,
		now,
	)
	return n == 1, err
}

// CommitObject implements storeapi.ObjectStore.
func (s *Store) CommitObject(ctx context.Context, o storeapi.Object, size int64, note, pointer []byte) error {
	now, live := micros(s.now()), false
	err := s.write(ctx, o.Tenant, 512, func(t *txn) (err error) {
		if live, err = makeObjectLive(t, o, now); err != nil || !live {
			return err
		}
		return t.exec(
			`INSERT INTO blobs (tenant, id, size, sha256, created, data, note) VALUES (?1, ?2, ?3, '', ?4, ?5, ?6)`,
			o.Tenant,
			o.Blob,
			size,
			now,
			pointer,
			blob(note),
		)
	})
	if err == nil && !live {
		return fmt.Errorf("%w: upload", storeapi.ErrNotFound)
	}
	return err
}

// HasObject implements storeapi.ObjectStore.
func (s *Store) HasObject(ctx context.Context, o storeapi.Object) (found bool, err error) {
	err = s.read.row(ctx, `SELECT EXISTS (SELECT 1 FROM objects WHERE tenant = ?1 AND blob = ?2 AND id = ?3)`,
		[]any{o.Tenant, o.Blob, o.ID}, &found)
	return found, err
}

// AbandonObject implements storeapi.ObjectStore.
func (s *Store) AbandonObject(ctx context.Context, o storeapi.Object) error {
	return s.exec(ctx, o.Tenant, 256,
		`UPDATE objects SET state = 2, changed = 0 WHERE tenant = ?1 AND blob = ?2 AND id = ?3 AND state = 0`,
		o.Tenant, o.Blob, o.ID)
}

// SwapBlob implements storeapi.ObjectStore. The caller must not rewrite the same blob concurrently.
func (s *Store) SwapBlob(ctx context.Context, swap storeapi.BlobSwap) (done bool, err error) {
	s.pins.changing.RLock()
	defer s.pins.changing.RUnlock()
	if s.pins.isPinned() {
		return false, storeapi.ErrBackupRunning
	}
	w := &blobWriter{s: s, tenant: swap.Tenant, id: swap.ID}
	if !s.files.begin(w) {
		return false, errClosed()
	}
	defer w.Abort() // does nothing once the writer is finished
	if _, err := io.Copy(w, swap.Body); err != nil {
		return false, err
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	var data []byte
	if w.file == nil {
		data = blob(w.small)
	} else if err := s.files.publish(w.file, swap.ID); err != nil {
		return false, fileError(err)
	}
	w.finished = true
	defer s.files.end(swap.ID)
	now, needsFile := micros(s.now()), false
	err = s.write(ctx, swap.Tenant, 512+len(data), func(t *txn) (err error) {
		if done, err = swapRows(t, swap, data, now); err == nil {
			needsFile, err = t.row(`SELECT 1 FROM blobs WHERE id = ?1 AND data IS NULL`, []any{swap.ID}, new(int))
		}
		return err
	})
	if err != nil {
		s.files.swept.Store(false) // a file may be left without a row
	} else if !needsFile {
		s.removeFile(swap.Tenant, swap.ID)
	}
	return done && err == nil, err
}

func swapRows(t *txn, swap storeapi.BlobSwap, data []byte, now int64) (bool, error) {
	var ownerKind, ownerID string
	found, err := t.row(`
		SELECT owner_kind, owner_id FROM blobs WHERE tenant = ?1 AND id = ?2 AND note = ?3
			AND ?4 = coalesce((SELECT id FROM objects WHERE tenant = ?1 AND blob = ?2 AND state = 1), '')`,
		[]any{swap.Tenant, swap.ID, swap.OldNote, swap.OldObject}, &ownerKind, &ownerID)
	if err == nil && found && swap.Object != nil {
		found, err = makeObjectLive(t, *swap.Object, now)
	}
	if err != nil || !found {
		return false, err
	}
	return true, errors.Join(
		t.exec(`UPDATE objects SET state = 2, changed = ?2, owner_kind = ?3, owner_id = ?4 WHERE id = ?1`,
			swap.OldObject, now, ownerKind, ownerID),
		t.exec(`UPDATE blobs SET note = ?3, data = ?4 WHERE tenant = ?1 AND id = ?2`,
			swap.Tenant, swap.ID, swap.Note, data))
}

// InstanceID returns a UUID that differs for each copy of the data directory. storeID distinguishes stores
// whose files have the same identity.
func (s *Store) InstanceID(storeID string) (string, error) {
	file, err := fileIdentity(s.writer.path)
	return uuid.NewSHA1(uuid.Nil, []byte(storeID+" "+file)).String(), err
}
