package transfer

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"

	"github.com/klauspost/compress/zstd"

	"granary.dev/granary/gateway/archive"
	"granary.dev/granary/gateway/rpc"
	"granary.dev/granary/internal/domain/kb"
)

func secondSpec() error {
	return rpc.Invalid(kb.ReasonRequestInvalid, "spec", "Only the first message of an import can be a spec.")
}

// decompressor tells errors of the packing from those of the stream.
type decompressor struct {
	z    io.Reader
	from *rpc.Receiver
}

func (u *decompressor) Read(p []byte) (int, error) {
	n, err := u.z.Read(p)
	if err != nil && !errors.Is(err, io.EOF) && u.from.Err == nil {
		err = fmt.Errorf("%w: corrupt or truncated compression", archive.ErrInvalid)
	}
	return n, err
}

// decompress gives what is read as a tar file, compressed or not; done ends it.
func decompress(r *rpc.Receiver) (body io.Reader, done func(), err error) {
	in := bufio.NewReader(r)
	if head, err := in.Peek(len(zstdMagic)); err != nil || !bytes.Equal(head, zstdMagic) {
		return in, func() {}, nil
	}
	z, err := zstd.NewReader(in, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxMemory(64<<20), zstd.WithDecoderMaxWindow(8<<20))
	if err != nil {
		return nil, nil, err
	}
	return &decompressor{z: z, from: r}, z.Close, nil
}

// zstdMagic begins compressed archives.
var zstdMagic = []byte{0x28, 0xb5, 0x2f, 0xfd}
