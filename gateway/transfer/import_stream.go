package transfer

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/klauspost/compress/zstd"

	"granary.dev/granary/gateway/archive"
	"granary.dev/granary/gateway/rpc"
	"granary.dev/granary/internal/domain/apierror"
)

// importMessage is a message of an import: the spec in the first, and data in the others.
type importMessage[S any] interface {
	GetSpec() *S
	GetData() []byte
}

// receiveImport returns the spec of an import, and a reader of its archive.
func receiveImport[S any, M importMessage[S]](
	ctx context.Context,
	receive func() (M, error),
) (*S, *rpc.Receiver, error) {
	rpc.ConnectionOf(ctx).Reading()
	first, err := receive()
	if err != nil && !errors.Is(err, io.EOF) {
		return nil, nil, err
	}
	if first.GetSpec() == nil {
		return nil, nil, rpc.Invalid(apierror.ReasonRequestInvalid, "spec",
			"The first message of an import must be a spec, not data.")
	}
	return first.GetSpec(), &rpc.Receiver{Ctx: ctx, Next: func() ([]byte, error) {
		msg, err := receive()
		if err == nil && msg.GetSpec() != nil {
			err = rpc.Invalid(apierror.ReasonRequestInvalid, "spec",
				"Only the first message of an import can be a spec.")
		}
		return msg.GetData(), err
	}}, nil
}

// decompressor distinguishes decompression errors from those of the stream.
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

// decompress returns the tar stream, whether or not it is compressed; done releases it.
func decompress(r *rpc.Receiver) (body io.Reader, done func(), err error) {
	in := bufio.NewReader(r)
	if head, err := in.Peek(len(zstdMagic)); err != nil || !bytes.Equal(head, zstdMagic) {
		return in, func() {}, nil
	}
	z, err := zstd.NewReader(
		in,
		zstd.WithDecoderConcurrency(1),
		zstd.WithDecoderMaxMemory(64<<20),
		zstd.WithDecoderMaxWindow(8<<20),
	)
	if err != nil {
		return nil, nil, err
	}
	return &decompressor{z: z, from: r}, z.Close, nil
}

// zstdMagic begins compressed archives.
var zstdMagic = []byte{0x28, 0xb5, 0x2f, 0xfd}
