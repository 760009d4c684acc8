package gateway

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/klauspost/compress/zstd"

	"granary.dev/granary/gateway/archive"
	"granary.dev/granary/internal/domain/kb"
)

// receiver reads the data messages of an import.
type receiver struct {
	ctx  context.Context
	next func() ([]byte, error) // of the stream
	left []byte
	err  error // of the stream
}

func secondSpec() error {
	return invalid(kb.ReasonRequestInvalid, "spec", "Only the first message of an import can be a spec.")
}

func (r *receiver) Read(p []byte) (int, error) {
	for len(r.left) == 0 {
		connectionOf(r.ctx).reading()
		data, err := r.next()
		if errors.Is(err, io.EOF) {
			return 0, io.EOF // itself: the stream wraps it, and readers compare
		}
		if err != nil {
			r.err = err
			return 0, err
		}
		r.left = data
	}
	n := copy(p, r.left)
	r.left = r.left[n:]
	return n, nil
}

// unpacked tells errors of the packing from those of the stream.
type unpacked struct {
	z    io.Reader
	from *receiver
}

func (u *unpacked) Read(p []byte) (int, error) {
	n, err := u.z.Read(p)
	if err != nil && !errors.Is(err, io.EOF) && u.from.err == nil {
		err = fmt.Errorf("%w: corrupt or truncated compression", archive.ErrInvalid)
	}
	return n, err
}

// unpack gives what is read as a tar file, compressed or not; done ends it.
func unpack(r *receiver) (body io.Reader, done func(), err error) {
	in := bufio.NewReader(r)
	if head, err := in.Peek(len(zstdMagic)); err != nil || !bytes.Equal(head, zstdMagic) {
		return in, func() {}, nil
	}
	z, err := zstd.NewReader(in, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxMemory(64<<20), zstd.WithDecoderMaxWindow(8<<20))
	if err != nil {
		return nil, nil, err
	}
	return &unpacked{z: z, from: r}, z.Close, nil
}

// zstdMagic begins compressed archives.
var zstdMagic = []byte{0x28, 0xb5, 0x2f, 0xfd}
