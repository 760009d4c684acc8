package bucket

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/google/uuid"

	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/s3"
	"granary.dev/granary/storage/crashpoint"
	"granary.dev/granary/storage/internal/smallblob"
)

// cleanupTimeout bounds the cleanup after a failed upload. The sweep finishes it.
const cleanupTimeout = 10 * time.Second

// upload writes one object.
type upload struct {
	s      *Store
	ctx    context.Context
	object storeapi.Object
	head   [headLen]byte
	to     *s3.Writer
	sent   bool // the bucket has the object
}

func (s *Store) beginUpload(ctx context.Context, blob storeapi.BlobRef) (*upload, error) {
	if err := s.ensureChecked(ctx); err != nil {
		return nil, err
	}
	u := &upload{
		s:      s,
		ctx:    ctx,
		object: storeapi.Object{Tenant: blob.Tenant, Blob: blob.ID, Namespace: s.clusterID, ID: uuid.NewString()},
	}
	err := s.BeginObject(ctx, u.object)
	if err != nil {
		return nil, err
	}
	u.to, err = s.cfg.Client.NewWriter(ctx, keyOf(u.object))
	return u, storeError(ctx, err)
}

// Write implements io.Writer.
func (u *upload) Write(p []byte) (int, error) {
	copy(u.head[min(u.object.Size, headLen):], p)
	n, err := u.to.Write(p)
	u.object.Size += int64(n)
	return n, storeError(u.ctx, err)
}

// finish makes the object durable in the bucket, and returns the pointer to it.
func (u *upload) finish(ctx context.Context) ([]byte, error) {
	if err := u.to.Commit(ctx); err != nil {
		return nil, storeError(ctx, err)
	}
	u.sent = true
	u.s.uploaded.Add(u.object.Size)
	crashpoint.Here("object uploaded")
	return encodePointer(u.object, u.head), nil
}

// abandon discards a failed upload. If its commit is in doubt, the object may be live, so abandon leaves it in
// the bucket. The sweep then decides by the object's record.
func (u *upload) abandon(inDoubt bool) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(u.ctx), cleanupTimeout)
	defer cancel()
	err := errors.Join(u.s.AbandonObject(ctx, u.object), u.to.Abort())
	if u.sent && !inDoubt {
		err = errors.Join(err, u.s.cfg.Client.Delete(ctx, keyOf(u.object)))
	}
	if err != nil {
		u.s.cfg.Logger.Debug("failed to clean up after an upload; the sweep will do it",
			"object", keyOf(u.object), "error", err)
	}
}

// CreateSealedBlob implements storeapi.SealedStore.
func (s *Store) CreateSealedBlob(ctx context.Context, tenant string) (storeapi.SealedBlobWriter, error) {
	w, err := s.Inner.CreateSealedBlob(ctx, tenant)
	if err != nil || !s.ReceivesUploads() {
		return w, err
	}
	return &blobWriter{SealedBlobWriter: w, s: s, ctx: ctx, tenant: tenant}, nil
}

// PutSmallBlobs implements storeapi.SealedStore. It uploads the blobs that are too large for the database one by one.
func (s *Store) PutSmallBlobs(ctx context.Context, tenant string, blobs []storeapi.SmallBlob) error {
	inDatabase := make([]storeapi.SmallBlob, 0, len(blobs))
	for _, b := range blobs {
		if len(b.Data) <= s.cfg.MinBytes || !s.ReceivesUploads() {
			inDatabase = append(inDatabase, b)
			continue
		}
		w := &blobWriter{SealedBlobWriter: &smallblob.Buffer{Blob: b}, s: s, ctx: ctx, tenant: tenant}
		_, _ = w.Write(b.Data) // the commit returns its error
		if err := w.CommitSealed(ctx, b.Size, b.Note); err != nil {
			w.Abort()
			return err
		}
	}
	return s.Inner.PutSmallBlobs(ctx, tenant, inDatabase)
}

// blobWriter holds a blob in memory until it is too large for the database.
type blobWriter struct {
	storeapi.SealedBlobWriter // has the id, and receives a small blob at its commit
	s                         *Store
	ctx                       context.Context
	tenant                    string

	mu     sync.Mutex
	small  []byte
	upload *upload // nil while the blob is small
	err    error   // returned by all later writes
}

var errBlobEnded = errors.New("bucket: the blob is already committed or aborted")

// Write implements io.Writer.
func (w *blobWriter) Write(p []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.err == nil {
		w.err = w.write(p)
	}
	if w.err != nil {
		return 0, w.err
	}
	return len(p), nil
}

func (w *blobWriter) write(p []byte) error {
	if w.upload == nil {
		if w.small = append(w.small, p...); len(w.small) <= w.s.cfg.MinBytes {
			return nil
		}
		// The upload ignores cancellation of the context, because a caller that gives up calls Abort.
		u, err := w.s.beginUpload(context.WithoutCancel(w.ctx), storeapi.BlobRef{Tenant: w.tenant, ID: w.ID()})
		if err != nil {
			return err
		}
		w.upload, p, w.small = u, w.small, nil
	}
	_, err := w.upload.Write(p)
	return err
}

// CommitSealed implements storeapi.SealedBlobWriter.
func (w *blobWriter) CommitSealed(ctx context.Context, size int64, note []byte) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if err := cmp.Or(w.err, ctx.Err()); err != nil {
		return err
	}
	u, small := w.upload, w.small
	w.upload, w.small, w.err = nil, nil, errBlobEnded
	defer w.SealedBlobWriter.Abort() // does nothing after its commit
	if u == nil {
		if _, err := w.SealedBlobWriter.Write(small); err != nil {
			return err
		}
		return w.SealedBlobWriter.CommitSealed(ctx, size, note)
	}
	pointer, err := u.finish(ctx)
	if err == nil {
		err = w.s.CommitObject(ctx, u.object, size, note, pointer)
	}
	if err != nil {
		u.abandon(errors.Is(err, storeapi.ErrInDoubt))
	}
	if errors.Is(err, storeapi.ErrNotFound) {
		return fmt.Errorf("%w: a sweep of the bucket ended the upload", storeapi.ErrUnavailable)
	}
	return err
}

// Abort implements storeapi.SealedBlobWriter.
func (w *blobWriter) Abort() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.upload != nil {
		w.upload.abandon(false)
	}
	w.upload, w.small, w.err = nil, nil, errBlobEnded
	w.SealedBlobWriter.Abort()
}

// swapToObject uploads body as a blob's new object. It replaces the blob only if that still matches swap.
func (s *Store) swapToObject(
	ctx context.Context,
	swap storeapi.BlobSwap,
	body io.Reader,
) (size int64, done bool, err error) {
	u, err := s.beginUpload(ctx, swap.BlobRef)
	if err != nil {
		return 0, false, err
	}
	var pointer []byte
	if _, err = io.Copy(u, body); err == nil {
		pointer, err = u.finish(ctx)
	}
	if err == nil {
		swap.Object, swap.Body = &u.object, bytes.NewReader(pointer)
		done, err = s.SwapBlob(ctx, swap)
	}
	if !done {
		u.abandon(errors.Is(err, storeapi.ErrInDoubt))
	}
	return u.object.Size, done, err
}

// SealedBlobs implements storeapi.ResealStore.
func (s *Store) SealedBlobs(ctx context.Context, tenant, after string, limit int) ([]storeapi.SealedBlob, error) {
	list, err := s.Inner.SealedBlobs(ctx, tenant, after, limit)
	for i, b := range list {
		if isPointer(b.Head) {
			list[i].Head = b.Head[len(pointerMark):min(len(b.Head), len(pointerMark)+headLen)]
		}
	}
	return list, err
}

// PutSealedBlob implements storeapi.ResealStore. A blob in the bucket gets a new object.
func (s *Store) PutSealedBlob(
	ctx context.Context,
	tenant string,
	b storeapi.SealedBlob,
	r io.Reader,
	note []byte,
) (done bool, err error) {
	defer s.lockBlob(b.ID)()
	ref := storeapi.BlobRef{Tenant: tenant, ID: b.ID}
	// The caller destroys the old key afterwards, so a move on another node must not make it skip the blob.
	for attempt := 0; ; attempt++ {
		stored, err := s.openStored(ctx, ref)
		if err != nil {
			return false, err
		}
		_ = stored.Close() // only its location matters
		switch {
		case !bytes.Equal(stored.note, b.Note):
			return false, nil
		case attempt > 0:
			return false, fmt.Errorf("%w: the blob was moved during its re-encryption; try again",
				storeapi.ErrUnavailable)
		case stored.object == nil:
			done, err = s.Inner.PutSealedBlob(ctx, tenant, b, r, note)
		default:
			_, done, err = s.swapToObject(
				ctx,
				storeapi.BlobSwap{BlobRef: ref, OldNote: b.Note, Note: note, OldObject: stored.object.ID},
				r,
			)
		}
		if done || err != nil {
			return done, err
		}
	}
}
