package documents

import (
	"context"
	"errors"
	"io"

	"connectrpc.com/connect/v2"

	"granary.dev/granary/client/bodylimit"
	"granary.dev/granary/client/streamio"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// minPartBytes is the API's minimum for all parts but the last.
const minPartBytes = 64 << 10

// UploadParts sends content in parts of at most partBytes, which is a power of two, and returns its upload token. It
// sends smaller parts if a proxy rejects these.
func (c Calls) UploadParts(ctx context.Context, content io.Reader, partBytes int) (token string, err error) {
	upload := partUpload{calls: c, partBytes: partBytes}
	buffer := make([]byte, partBytes)
	for isLast := false; !isLast; {
		var n int
		if n, isLast, err = streamio.ReadPart(content, buffer); err != nil {
			return "", err
		}
		if err := upload.add(ctx, buffer[:n]); err != nil {
			return "", err
		}
	}
	return upload.token, nil
}

// partUpload is the state of one upload.
type partUpload struct {
	calls     Calls
	token     string
	partBytes int
	rejection error // why partBytes was lowered
}

// add appends data. An empty upload also takes one call, which returns its token.
func (u *partUpload) add(ctx context.Context, data []byte) error {
	for len(data) > 0 || u.token == "" {
		part := data[:min(len(data), u.partBytes)]
		res, err := u.calls.AppendUpload(ctx, &granaryv1.AppendUploadRequest{UploadToken: u.token, Data: part})
		switch {
		case err == nil && res.GetUploadToken() == "":
			return errors.New("the server's response has no upload token")
		case err == nil:
			u.token, data = res.GetUploadToken(), data[len(part):]
		case bodylimit.Exceeded(err) && u.partBytes > minPartBytes:
			u.partBytes, u.rejection = u.partBytes/2, err
		case u.rejection != nil && connect.CodeOf(err) == connect.CodeInvalidArgument && !bodylimit.Exceeded(err):
			return errors.Join(u.rejection, err) // the server limits the number of parts
		default:
			return err
		}
	}
	return nil
}
