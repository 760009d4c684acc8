package sealed

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"granary.dev/granary/internal/domain/storeapi"
)

// Blobs and indexes are encrypted as streams of frames. A frame is a length followed by Tink's ciphertext. Its
// associated data includes its number and whether it is the last frame, so frames cannot be omitted, reordered
// or cut off the end undetected.
const (
	frameSize = 64 << 10 // plaintext bytes per frame
	frameHead = 4
	// frameOverhead is the size of a frame's length, Tink prefix, nonce and tag.
	frameOverhead = frameHead + keyIDLen + gcmNonceLen + gcmTagLen
)

// frameCount returns the number of frames for size bytes. An empty stream has one frame.
func frameCount(size int64) int64 { return max(1, (size+frameSize-1)/frameSize) }

// framedSize returns the stored size of a stream of size bytes.
func framedSize(size int64) int64 { return size + frameCount(size)*frameOverhead }

// frameAAD returns the associated data of frame n of a stream.
func frameAAD(streamAAD []byte, n int64, last bool) []byte {
	aad := append(make([]byte, 0, len(streamAAD)+10), streamAAD...)
	aad = binary.AppendUvarint(aad, uint64(n))
	if last {
		return append(aad, 1)
	}
	return append(aad, 0)
}

// sealFrame encrypts plain as frame n and appends it to b.
func (s *Store) sealFrame(
	ctx context.Context,
	tenant string,
	b, plain, streamAAD []byte,
	n int64,
	last bool,
) ([]byte, error) {
	k, err := s.keyCache.get(ctx, tenant)
	if err != nil {
		return nil, s.failedToLoad(tenant, aadKind(streamAAD), err)
	}
	aad := frameAAD(streamAAD, n, last)
	aad[0] = formatOne
	if k.destroyed.Load() {
		return nil, s.failed(failKeys, tenant, aadKind(streamAAD), errDestroyed)
	}
	body, err := k.aead.Encrypt(plain, aad)
	if err != nil {
		return nil, s.failed(failSeal, tenant, aadKind(streamAAD), err)
	}
	b = binary.LittleEndian.AppendUint32(b, uint32(len(body)))
	return append(b, body...), nil
}

// openFrame decrypts a frame, and reloads the tenant's keys once if its key is unknown. The caller counts and
// logs failures.
func (s *Store) openFrame(
	ctx context.Context,
	open func(k *keys, body, aad []byte) ([]byte, error),
	tenant string,
	body, streamAAD []byte,
	n int64,
	last bool,
) ([]byte, error) {
	aad := frameAAD(streamAAD, n, last)
	aad[0] = formatOne
	k, err := s.keyCache.get(ctx, tenant)
	var plain []byte
	if err == nil {
		plain, err = open(k, body, aad)
	}
	if errors.Is(err, errUnknownKey) {
		if k, err = s.keyCache.load(ctx, tenant); err == nil {
			plain, err = open(k, body, aad)
		}
	}
	return plain, err
}

// frameReader decrypts a stream with a known number of frames.
type frameReader struct {
	s         *Store
	ctx       context.Context
	tenant    string
	streamAAD []byte
	src       io.Reader
	left      int64 // frames still to read
	next      int64 // number of the next frame
	body      []byte
	opener    inPlaceOpener
	plain     []byte // the unread part of the current frame
	err       error
	reopenAt  func(ctx context.Context, offset int64) error // reopens src at an offset; nil if it is immutable
}

// Read implements io.Reader.
func (r *frameReader) Read(p []byte) (int, error) {
	for len(r.plain) == 0 && r.err == nil {
		if r.left == 0 {
			r.err = r.checkEOF()
			break
		}
		r.plain, r.err = r.frame()
	}
	if len(r.plain) == 0 {
		return 0, r.err
	}
	n := copy(p, r.plain)
	r.plain = r.plain[n:]
	return n, nil
}

// frame reads and decrypts the next frame. If that fails it retries once, because a concurrent re-encryption
// may have replaced the frame while it was half read.
func (r *frameReader) frame() ([]byte, error) {
	plain, err := r.readAndOpen()
	if r.reopenAt != nil && (errors.Is(err, errTampered) || errors.Is(err, errUnknownKey) || isTruncated(err)) {
		if err = r.reopenAt(r.ctx, r.next*(frameSize+frameOverhead)); err == nil {
			plain, err = r.readAndOpen()
		}
	}
	r.next++
	r.left--
	switch {
	case err == nil:
		return plain, nil
	case isTruncated(err):
		return nil, r.s.unreadable(r.tenant, aadKind(r.streamAAD), fmt.Errorf("%w: truncated", errTampered))
	case errors.Is(err, errRead):
		return nil, err
	}
	return nil, r.s.unreadable(r.tenant, aadKind(r.streamAAD), err)
}

// readAndOpen makes one attempt to read and decrypt the next frame.
func (r *frameReader) readAndOpen() ([]byte, error) {
	body, err := r.readCiphertext()
	if err != nil {
		return nil, err
	}
	if r.next == 0 { // most streams have one frame, which does not justify setting up a cipher
		return r.s.openFrame(r.ctx, (*keys).openBody, r.tenant, body, r.streamAAD, r.next, r.left == 1)
	}
	return r.s.openFrame(r.ctx, r.opener.openBody, r.tenant, body, r.streamAAD, r.next, r.left == 1)
}

// errRead marks an I/O error, as opposed to corrupt data.
var errRead = errors.New("sealed: read")

func isTruncated(err error) bool {
	return errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF)
}

// readCiphertext reads the next frame without decrypting it.
func (r *frameReader) readCiphertext() ([]byte, error) {
	var head [frameHead]byte
	if err := r.readFull(head[:]); err != nil {
		return nil, err
	}
	n := binary.LittleEndian.Uint32(head[:])
	if n > frameSize+frameOverhead+64 {
		return nil, errTampered
	}
	if cap(r.body) < int(n) {
		r.body = make([]byte, n)
	}
	r.body = r.body[:n]
	return r.body, r.readFull(r.body)
}

// readFull fills b, and marks errors other than truncation with errRead.
func (r *frameReader) readFull(b []byte) error {
	_, err := io.ReadFull(r.src, b)
	if err != nil && !isTruncated(err) {
		err = fmt.Errorf("%w: %w", errRead, err)
	}
	return err
}

// checkEOF returns io.EOF if the stream ends after its last frame, and a corruption error if data follows.
func (r *frameReader) checkEOF() error {
	var one [1]byte
	_, err := io.ReadFull(r.src, one[:])
	switch {
	case errors.Is(err, io.EOF):
		return io.EOF
	case err == nil:
		return r.s.unreadable(r.tenant, aadKind(r.streamAAD), fmt.Errorf("%w: unexpected trailing data", errTampered))
	}
	return err
}

func isNoKeys(err error) bool { return errors.Is(err, errNoKeys) || errors.Is(err, errDestroyed) }

var _ io.Reader = (*frameReader)(nil)

// errBadFormat means that a value was decrypted but its plaintext is malformed.
var errBadFormat = fmt.Errorf("%w: unknown format", storeapi.ErrCorrupt)

// frameSealer is a reader that produces the encrypted frames of a blob or an index.
type frameSealer struct {
	s         *Store
	ctx       context.Context
	tenant    string
	streamAAD []byte
	read      func() ([]byte, error) // returns the plaintext of the next frame
	left      int64                  // frames still to seal
	next      int64
	frame     []byte // reusable buffer
	out       []byte // sealed, not read yet
}

// Read implements io.Reader.
func (r *frameSealer) Read(p []byte) (int, error) {
	if len(r.out) == 0 {
		if r.left == 0 {
			return 0, io.EOF
		}
		plain, err := r.read()
		if err != nil {
			return 0, err
		}
		if r.frame, err = r.s.sealFrame(
			r.ctx,
			r.tenant,
			r.frame[:0],
			plain,
			r.streamAAD,
			r.next,
			r.left == 1,
		); err != nil {
			return 0, err
		}
		r.out = r.frame
		r.next++
		r.left--
	}
	n := copy(p, r.out)
	r.out = r.out[n:]
	return n, nil
}
