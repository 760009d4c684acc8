package bucket

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/s3"
)

const (
	// recheckBytes is the number of bytes after which a reader checks again that its object was not erased.
	recheckBytes = 1 << 20
	// maxResumes is how often a reader reopens its blob after a broken connection or a move.
	maxResumes = 3
)

// storedBlob is a blob's row in the database: either its bytes, or a pointer to an object.
type storedBlob struct {
	io.Reader // the bytes, unless they are in an object
	io.Closer
	info   storeapi.BlobInfo
	note   []byte
	object *storeapi.Object
}

func (s *Store) openStored(ctx context.Context, ref storeapi.BlobRef) (storedBlob, error) {
	body, info, note, err := s.Inner.OpenSealedBlob(ctx, ref.Tenant, ref.ID)
	if errors.Is(err, storeapi.ErrCorrupt) { // a move may have removed its file after its row was read
		body, info, note, err = s.Inner.OpenSealedBlob(ctx, ref.Tenant, ref.ID)
	}
	b := storedBlob{Reader: body, Closer: body, info: info, note: note}
	if err != nil || note == nil {
		return b, err
	}
	start, err := io.ReadAll(io.LimitReader(body, maxPointer))
	b.Reader = io.MultiReader(bytes.NewReader(start), body)
	if err == nil && isPointer(start) {
		var o storeapi.Object
		o, err = decodePointer(start)
		o.Tenant, o.Blob, b.object = ref.Tenant, ref.ID, &o
	}
	if err != nil {
		_ = body.Close() // read-only
	}
	return b, err
}

// OpenSealedBlob implements storeapi.SealedStore. The reader survives a move of the blob.
func (s *Store) OpenSealedBlob(
	ctx context.Context,
	tenant, id string,
) (io.ReadCloser, storeapi.BlobInfo, []byte, error) {
	open := func(ctx context.Context) (storedBlob, io.ReadCloser, error) {
		b, err := s.openStored(ctx, storeapi.BlobRef{Tenant: tenant, ID: id})
		if err != nil || b.object == nil {
			return b, b, err
		}
		_ = b.Close() // the pointer was read
		body, err := s.openObject(ctx, s.cfg.Client, *b.object)
		return b, body, err
	}
	b, body, err := open(ctx)
	if err != nil {
		return nil, storeapi.BlobInfo{}, nil, err
	}
	return &resumingReader{ReadCloser: body, reopen: func() (io.ReadCloser, error) {
		_, body, err := open(context.WithoutCancel(ctx))
		return body, err
	}}, b.info, b.note, nil
}

// OpenPointer implements backup.Writer.OpenPointer. It returns nil if part is not a pointer. A lost object must
// not prevent the backup of everything else, so its blob is backed up as damaged.
func (s *Store) OpenPointer(ctx context.Context, part []byte) (io.ReadCloser, error) {
	if !isPointer(part) {
		return nil, nil
	}
	o, err := decodePointer(part)
	if err != nil {
		return nil, err
	}
	if s.cfg.Client == nil {
		return nil, errNoBucket
	}

	body, err := s.openObject(ctx, s.cfg.Client.WithRetries(s3.BackupRetryWindow), o)
	if errors.Is(err, storeapi.ErrCorrupt) {
		return io.NopCloser(bytes.NewReader([]byte{0})), nil
	}
	if err != nil {
		return nil, err
	}

	// A canceled backup must not wait for the retries of a read.
	stop := context.AfterFunc(ctx, body.cancel)
	return backupReader{objectReader: body, stop: stop}, nil
}

// backupReader is an objectReader that ends with the context of a backup.
type backupReader struct {
	*objectReader
	stop func() bool
}

// Close implements io.Closer.
func (r backupReader) Close() error {
	r.stop()
	return r.objectReader.Close()
}

// openObject opens an object. Canceling ctx aborts the opening, but not later reads.
func (s *Store) openObject(ctx context.Context, client *s3.Client, o storeapi.Object) (*objectReader, error) {
	if client == nil {
		return nil, errNoBucket
	}
	reading, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer context.AfterFunc(ctx, cancel)()
	body, size, err := client.Get(reading, keyOf(o))
	if err == nil && (size == o.Size || size < 0) {
		return &objectReader{s: s, ctx: reading, cancel: cancel, object: o, body: body}, nil
	}
	cancel()
	switch {
	case err == nil:
		_ = body.Close() // read-only
		return nil, s.reportLost(o, fmt.Errorf("it has %d bytes instead of %d", size, o.Size))
	case !s3.IsNotFound(err):
		return nil, storeError(ctx, err)
	}
	return nil, s.explainMissing(ctx, o)
}

// explainMissing returns the error for a missing object: it was erased, the bucket is the wrong one, or it is
// lost.
func (s *Store) explainMissing(ctx context.Context, o storeapi.Object) error {
	if err := errors.Join(s.checkNotErased(ctx, o), s.checkMarker(ctx, o.Namespace)); err != nil {
		return err
	}
	return s.reportLost(o, storeapi.ErrNotFound)
}

func (s *Store) reportLost(o storeapi.Object, cause error) error {
	url := s.cfg.Client.URL(keyOf(o))
	s.lost.Add(1)
	s.cfg.Logger.Error("a source file in the bucket is missing or damaged", "object", url, "error", cause)
	return fmt.Errorf("%w: object %s: %w", storeapi.ErrCorrupt, url, cause)
}

func (s *Store) checkNotErased(ctx context.Context, o storeapi.Object) error {
	if o.Tenant == "" { // a backup is reading it, and no object is removed during a backup
		return nil
	}
	recorded, err := s.HasObject(ctx, o)
	if err == nil && !recorded {
		return fmt.Errorf("%w: blob %s was erased", storeapi.ErrNotFound, o.Blob)
	}
	return err
}

// objectReader reads an object, and fails once the object is erased. Most stores would let an open download
// finish after the deletion.
type objectReader struct {
	s               *Store
	ctx             context.Context
	cancel          func()
	object          storeapi.Object
	body            io.ReadCloser
	offset, checked int64
}

// Read implements io.Reader.
func (r *objectReader) Read(p []byte) (int, error) {
	if r.offset == r.object.Size {
		return 0, io.EOF
	}
	if r.offset-r.checked >= recheckBytes {
		if err := r.s.checkNotErased(r.ctx, r.object); err != nil {
			return 0, err
		}
		r.checked = r.offset
	}
	n, err := r.body.Read(p[:min(int64(len(p)), recheckBytes, r.object.Size-r.offset)])
	r.offset += int64(n)
	r.s.downloaded.Add(int64(n))
	if r.offset == r.object.Size {
		return n, nil
	}
	return n, storeError(r.ctx, err)
}

// Close implements io.Closer.
func (r *objectReader) Close() error {
	defer r.cancel()
	return r.body.Close()
}

// resumingReader reopens a blob and continues if the connection broke or the blob was moved. It discards bytes
// up to its offset, because not all stores implement range requests correctly.
type resumingReader struct {
	io.ReadCloser
	reopen  func() (io.ReadCloser, error)
	offset  int64
	resumes int
	err     error
}

// Read implements io.Reader.
func (r *resumingReader) Read(p []byte) (n int, err error) {
	for err = r.err; err == nil; err = r.resume() {
		n, err = r.ReadCloser.Read(p)
		r.offset += int64(n)
		if r.resumes == maxResumes ||
			!errors.Is(err, storeapi.ErrNotFound) && !errors.Is(err, storeapi.ErrBucketUnavailable) {
			return n, err
		}
		if n > 0 { // the next read fails again
			return n, nil
		}
	}
	r.err = err
	return 0, err
}

func (r *resumingReader) resume() error {
	r.resumes++
	body, err := r.reopen()
	if err != nil {
		return err
	}
	_ = r.Close() // the old reader has failed already
	r.ReadCloser = body
	_, err = io.CopyN(io.Discard, body, r.offset)
	return err
}

// SmallBlobs implements storeapi.SealedStore.
func (s *Store) SmallBlobs(ctx context.Context, tenant string, ids []string) ([]storeapi.SmallBlob, error) {
	blobs, err := s.Inner.SmallBlobs(ctx, tenant, ids)
	return slices.DeleteFunc(blobs, func(b storeapi.SmallBlob) bool { return isPointer(b.Data) }), err
}
