package sealed

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"hash"
	"io"
	"sync"
	"time"

	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
)

// A blob's note is its encrypted metadata: the SHA-256 and size of the plaintext. For a blob that is compressed
// in blocks, the total size of the blocks follows.
const (
	noteLen       = sha256.Size + 8
	blocksNoteLen = noteLen + 8
)

// blobNote is a decoded note.
type blobNote struct {
	storeapi.BlobInfo
	inBlocks bool
	framed   int64 // plaintext bytes in the frames, after compression
}

func blobAAD(tenant, id string) []byte { return encodeAAD("blob", tenant, id) }

func noteAAD(tenant, id string) []byte { return encodeAAD("note of a blob", tenant, id) }

// CreateBlob implements storeapi.BlobStore.
func (s *Store) CreateBlob(ctx context.Context, tenant string) (storeapi.BlobWriter, error) {
	if tenant == "" {
		return s.Inner.CreateBlob(ctx, tenant)
	}
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	k, err := s.keysForWrite(ctx, tenant)
	if err != nil {
		return nil, err
	}
	w, err := s.CreateSealedBlob(ctx, tenant)
	if err != nil {
		return nil, err
	}
	return s.newBlobWriter(ctx, k, tenant, w), nil
}

func (s *Store) newBlobWriter(ctx context.Context, k *keys, tenant string, w storeapi.SealedBlobWriter) *blobWriter {
	// Write has no context, and must not fail because the one of CreateBlob ended. Callers cancel with Abort.
	return &blobWriter{
		s:         s,
		ctx:       context.WithoutCancel(ctx),
		tenant:    tenant,
		to:        w,
		streamAAD: blobAAD(tenant, w.ID()),
		hash:      sha256.New(),
		primary:   k.primary,
		began:     time.Now(),
		inBlocks:  s.allows(kb.FeatureCompactEncoding),
	}
}

// blobWriter encrypts a blob as it is written. It holds back a full frame until more data arrives, because the
// last frame is sealed with different associated data.
type blobWriter struct {
	s         *Store
	ctx       context.Context
	tenant    string
	to        storeapi.SealedBlobWriter
	streamAAD []byte

	inBlocks bool

	primary string // the primary key when the upload began; no frame uses an older one
	began   time.Time

	mu       sync.Mutex
	hash     hash.Hash
	size     int64
	block    []byte // input that is not compressed yet
	packed   []byte // reusable buffer for compressed blocks
	framed   int64  // bytes passed to fill
	next     int64  // number of the next frame
	plain    []byte // plaintext of the next frame
	frame    []byte // reusable buffer for sealed frames
	writeErr error
	finished bool
}

var errBlobFinished = errors.New("sealed: the blob is already committed or aborted")

// Write implements io.Writer.
func (w *blobWriter) Write(p []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.finished {
		return 0, errBlobFinished
	}
	switch {
	case w.writeErr != nil:
	case w.inBlocks:
		w.writeErr = w.pack(p)
	default:
		w.writeErr = w.fill(p)
	}
	if w.writeErr != nil {
		return 0, w.writeErr
	}
	w.hash.Write(p)
	w.size += int64(len(p))
	return len(p), nil
}

// fill appends p to the current frame, and flushes full frames.
func (w *blobWriter) fill(p []byte) error {
	w.framed += int64(len(p))
	for len(p) > 0 {
		if len(w.plain) == frameSize {
			if err := w.flush(w.ctx, false); err != nil {
				return err
			}
		}
		take := min(len(p), frameSize-len(w.plain))
		w.reserve(len(w.plain) + take)
		w.plain, p = append(w.plain, p[:take]...), p[take:]
	}
	return nil
}

// reserve grows the frame buffer to hold size bytes. It doubles the capacity, up to one frame.
func (w *blobWriter) reserve(size int) {
	if size > cap(w.plain) {
		grown := make([]byte, len(w.plain), min(frameSize, max(size, 2*cap(w.plain))))
		copy(grown, w.plain)
		w.plain = grown
	}
}

func (w *blobWriter) flush(ctx context.Context, last bool) error {
	frame, err := w.s.sealFrame(ctx, w.tenant, w.frame[:0], w.plain, w.streamAAD, w.next, last)
	if err != nil {
		return err
	}
	w.frame, w.plain = frame, w.plain[:0]
	w.next++
	_, err = w.to.Write(frame)
	return err
}

// Commit implements storeapi.BlobWriter.
func (w *blobWriter) Commit(ctx context.Context) (storeapi.BlobInfo, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	none := storeapi.BlobInfo{}
	switch {
	case w.finished:
		return none, errBlobFinished
	case w.writeErr != nil:
		return none, w.writeErr
	case ctx.Err() != nil:
		return none, ctx.Err()
	}
	w.finished = true
	defer w.to.Abort() // does nothing after a commit
	if err := w.endBlock(); err != nil {
		return none, err
	}
	if err := w.flush(ctx, true); err != nil {
		return none, err
	}
	sum := w.hash.Sum(nil)
	k, err := w.s.keysForWrite(ctx, w.tenant)
	if err != nil {
		return none, err
	}
	if k.primary != w.primary &&
		time.Since(w.began) > w.s.keyCache.cfg.Settle/2 { // re-encryption may soon destroy the old key
		return none, fmt.Errorf("%w: the tenant's key was rotated during a long upload", storeapi.ErrUnavailable)
	}
	noteData := binary.LittleEndian.AppendUint64(sum, uint64(w.size))
	if w.inBlocks {
		noteData = binary.LittleEndian.AppendUint64(noteData, uint64(w.framed))
	}
	note, err := w.s.seal(k, noteData, false, noteAAD(w.tenant, w.to.ID()))
	if err != nil {
		return none, err
	}
	w.plain, w.frame, w.block, w.packed = nil, nil, nil, nil
	if err := w.to.CommitSealed(ctx, w.size, note); err != nil {
		return none, err
	}
	return storeapi.BlobInfo{ID: w.to.ID(), Size: w.size, SHA256: hex.EncodeToString(sum[:sha256.Size])}, nil
}

// Abort implements storeapi.BlobWriter.
func (w *blobWriter) Abort() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.finished {
		return
	}
	w.finished, w.plain, w.frame, w.block, w.packed = true, nil, nil, nil, nil
	w.to.Abort()
}

// OpenBlob implements storeapi.BlobStore. Each frame is authenticated as it is read.
func (s *Store) OpenBlob(ctx context.Context, tenant, id string) (io.ReadCloser, storeapi.BlobInfo, error) {
	b, note, err := s.openFrames(ctx, tenant, id)
	switch {
	case err != nil:
		return nil, note.BlobInfo, err
	case note.inBlocks:
		return readCloser{&blockReader{src: b, codec: s.codec}, b}, note.BlobInfo, nil
	}
	return b, note.BlobInfo, nil
}

// openFrames returns a reader of a blob's decrypted frames, which are not decompressed.
func (s *Store) openFrames(ctx context.Context, tenant, id string) (*blobReader, blobNote, error) {
	body, _, note, err := s.OpenSealedBlob(ctx, tenant, id)
	if err != nil {
		return nil, blobNote{}, err
	}
	info, err := s.blobInfo(ctx, tenant, id, note)
	if err != nil {
		_ = body.Close() // nothing was read
		return nil, blobNote{}, fmt.Errorf("blob %s: %w", id, err)
	}
	b := &blobReader{body: body}
	b.frameReader = frameReader{
		s:         s,
		ctx:       context.WithoutCancel(ctx),
		tenant:    tenant,
		streamAAD: blobAAD(tenant, id),
		src:       body,
		left:      frameCount(info.framed),
	}
	b.reopenAt = func(ctx context.Context, offset int64) (err error) {
		next, _, _, err := s.OpenSealedBlob(ctx, tenant, id)
		if err != nil {
			return err
		}
		_ = b.body.Close() // closing a reader loses no data
		b.body, b.src = next, next
		_, err = io.CopyN(io.Discard, next, offset)
		return err
	}
	return b, info, nil
}

func (s *Store) blobInfo(ctx context.Context, tenant, id string, note []byte) (blobNote, error) {
	plain, err := s.unseal(ctx, tenant, note, noteAAD(tenant, id))
	if err != nil {
		return blobNote{}, err
	}
	if len(plain) != noteLen && len(plain) != blocksNoteLen {
		return blobNote{}, s.unreadable(tenant, "note of a blob", errBadFormat)
	}
	info := storeapi.BlobInfo{
		ID:     id,
		SHA256: hex.EncodeToString(plain[:sha256.Size]),
		Size:   int64(binary.LittleEndian.Uint64(plain[sha256.Size:])),
	}
	return blobNote{
		BlobInfo: info,
		inBlocks: len(plain) == blocksNoteLen,
		framed:   int64(binary.LittleEndian.Uint64(plain[len(plain)-8:])),
	}, nil
}

type blobReader struct {
	frameReader
	body io.Closer
}

// Close implements io.Closer.
func (r *blobReader) Close() error { return r.body.Close() }
