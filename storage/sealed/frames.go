package sealed

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"granary.dev/granary/internal/domain/storeapi"
)

// Large things are sealed in frames, each a length and tink's ciphertext. A frame is
// bound to its number and to whether it is the last, so that none can be left out,
// moved, or cut off the end.
const (
	frameSize = 64 << 10 // of what is sealed
	frameHead = 4
	// frameMore is what a frame is longer than what it holds: length, tink's prefix,
	// nonce and tag.
	frameOverhead = frameHead + keyIDLen + 12 + 16
)

// frames counts the frames of something of size bytes; nothing at all is one too.
func frameCount(size int64) int64 { return max(1, (size+frameSize-1)/frameSize) }

// framedSize is how long it is in frames.
func framedSize(size int64) int64 { return size + frameCount(size)*frameOverhead }

// framePlace gives the place of a frame of a thing.
func frameAAD(streamAAD []byte, n int64, last bool) []byte {
	aad := append(make([]byte, 0, len(streamAAD)+10), streamAAD...)
	aad = binary.AppendUvarint(aad, uint64(n))
	if last {
		return append(aad, 1)
	}
	return append(aad, 0)
}

// sealFrame appends a frame to b.
func (s *Store) sealFrame(
	ctx context.Context,
	tenant string,
	b, plain, streamAAD []byte,
	n int64,
	last bool,
) ([]byte, error) {
	k, err := s.keyCache.get(ctx, tenant)
	if err != nil {
		return nil, s.failed(failKeys, tenant, aadKind(streamAAD), err)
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

// tryFrame opens the ciphertext of a frame. The caller tells of a failure.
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

// frameReader reads the frames of a thing whose size is known.
type frameReader struct {
	s      *Store
	ctx    context.Context
	tenant string
	streamAAD  []byte
	src    io.Reader
	left   int64 // frames
	next   int64 // number of the next
	body   []byte
	opener inPlaceOpener
	plain  []byte // what is left of the last one
	err    error
	reopenAt  func(ctx context.Context, offset int64) error // reads the thing again from there; nil: it cannot change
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

// frame reads and opens the next frame. One that does not open may have been written
// again under another key, half before it was read and half after: it is looked at again.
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

// try reads the next frame and opens it.
func (r *frameReader) readAndOpen() ([]byte, error) {
	body, err := r.readCiphertext()
	if err != nil {
		return nil, err
	}
	if r.next == 0 { // most things have one frame, and are not worth a cipher of their own
		return r.s.openFrame(r.ctx, (*keys).openBody, r.tenant, body, r.streamAAD, r.next, r.left == 1)
	}
	return r.s.openFrame(r.ctx, r.opener.openBody, r.tenant, body, r.streamAAD, r.next, r.left == 1)
}

// errRead says that bytes could not be read, whatever they are.
var errRead = errors.New("sealed: read")

func isTruncated(err error) bool { return errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) }

// load reads the next frame as it is stored.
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

// full fills b.
func (r *frameReader) readFull(b []byte) error {
	_, err := io.ReadFull(r.src, b)
	if err != nil && !isTruncated(err) {
		err = fmt.Errorf("%w: %w", errRead, err)
	}
	return err
}

// end proves that nothing follows.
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

// errForm says that a value opens and holds what nobody wrote.
var errBadFormat = fmt.Errorf("%w: unknown format", storeapi.ErrCorrupt)

// frameSealer reads a blob or an index as it is stored.
type frameSealer struct {
	s      *Store
	ctx    context.Context
	tenant string
	streamAAD  []byte
	read   func() ([]byte, error) // gives the content of the next frame
	left   int64                  // frames
	next   int64
	frame  []byte // for its memory
	out    []byte // sealed, not read yet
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
		if r.frame, err = r.s.sealFrame(r.ctx, r.tenant, r.frame[:0], plain, r.streamAAD, r.next, r.left == 1); err != nil {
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
