package backup

import (
	"bytes"
	"context"
	"io"

	"granary.dev/granary/internal/s3"
)

// maxHeaderBytes is more than the magic and the header frame of a backup take.
const maxHeaderBytes = 4 << 10

// Upload writes a backup to an object, which appears only if write succeeds.
func Upload(ctx context.Context, client *s3.Client, key string, write func(io.Writer) error) error {
	w, err := client.WithRetries(s3.BackupRetryWindow).NewWriter(ctx, key)
	if err != nil {
		return err
	}
	return finish(ctx, w, write(&sizedUpload{to: w}))
}

// sizedUpload passes a backup to an upload, and announces the size that the backup's header estimates.
type sizedUpload struct {
	to    *s3.Writer
	start []byte // the first maxHeaderBytes
}

// Write implements io.Writer.
func (u *sizedUpload) Write(p []byte) (int, error) {
	if missing := maxHeaderBytes - len(u.start); missing > 0 {
		u.start = append(u.start, p[:min(missing, len(p))]...)
		if r, err := readHeader(bytes.NewReader(u.start)); err == nil && !r.Header.Incremental {
			u.to.ExpectSize(r.Header.EstimatedBytes)
		}
	}
	return u.to.Write(p)
}
