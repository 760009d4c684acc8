package backup

import (
	"context"
	"fmt"
	"io"
	"os"
	"path"
	"path/filepath"
	"strings"

	"granary.dev/granary/cmd/internal/cli/cmdutil"
	"granary.dev/granary/cmd/internal/cli/output"
	"granary.dev/granary/internal/s3"
	"granary.dev/granary/storage/backup"
)

// bucketHelp ends the help of the commands that take a backup's location.
const bucketHelp = `

FILE can also be s3://BUCKET/KEY. Set GRANARY_BUCKET_URL, GRANARY_BUCKET_ACCESS_KEY_ID,
GRANARY_BUCKET_SECRET_ACCESS_KEY and, if the URL does not contain it, GRANARY_BUCKET_REGION.`

// backupLocation is a backup's file or object.
type backupLocation struct {
	name   string
	bucket *s3.Client // nil for a file
	key    string
}

func locateBackup(env cmdutil.Env, name string) (l backupLocation, err error) {
	bucket, key, inBucket := s3.ParseURL(name)
	if l.name = name; !inBucket {
		return l, nil
	}

	credentials := s3.Credentials{
		AccessKeyID:     env.Getenv(s3.EnvAccessKeyID),
		SecretAccessKey: env.Getenv(s3.EnvSecretAccessKey),
	}
	switch {
	case key == "" || strings.HasSuffix(key, "/"):
		return l, cmdutil.Usagef("%s names no object; use s3://BUCKET/KEY", name)
	case env.Getenv(s3.EnvURL) == "" || credentials.AccessKeyID == "" || credentials.SecretAccessKey == "":
		return l, cmdutil.Usagef("a backup in a bucket requires %s, %s and %s",
			s3.EnvURL, s3.EnvAccessKeyID, s3.EnvSecretAccessKey)
	}

	var prefix string
	prefix, l.key = path.Split(key)
	l.bucket, err = s3.New(s3.Config{
		Endpoint:    env.Getenv(s3.EnvURL),
		Region:      env.Getenv(s3.EnvRegion),
		Bucket:      bucket,
		Prefix:      prefix,
		Credentials: func() s3.Credentials { return credentials },
	})
	if err != nil {
		return l, cmdutil.Usagef("%s: %v", name, err)
	}
	return l, nil
}

// write creates or replaces the backup, but only if the callback succeeds.
func (l backupLocation) write(ctx context.Context, write func(io.Writer) error) error {
	if l.bucket == nil {
		return backup.WriteFile(l.name, func(f *os.File) error { return write(f) })
	}
	defer l.bucket.Close()
	return backup.Upload(ctx, l.bucket, l.key, write)
}

// read calls read with the backup's contents, and shows the progress.
func (l backupLocation) read(
	ctx context.Context,
	out *output.Printer,
	label string,
	read func(*backup.Reader) error,
) error {
	var folder backup.Folder = backup.Directory{Path: filepath.Dir(l.name)}
	if l.bucket != nil {
		folder = backup.Bucket{Client: l.bucket}
		defer l.bucket.Close()
	}

	body, size, err := l.open(ctx)
	if err != nil {
		return err
	}
	defer func() { _ = body.Close() }() // read-only

	bar := out.NewByteBar(label, size, body)
	defer bar.Close()
	r, err := backup.NewReader(bar)
	if err != nil {
		return err
	}
	defer r.Close()

	r.UseFolder(ctx, countedFolder{folder, bar})
	if r.Header.Incremental {
		bar.Total = r.Header.EstimatedBytes
	}
	return read(r)
}

// countedFolder adds the packs of an incremental backup to a progress bar.
type countedFolder struct {
	backup.Folder
	bar *output.ByteBar
}

// Open implements backup.Folder.
func (f countedFolder) Open(ctx context.Context, name string) (io.ReadCloser, error) {
	body, err := f.Folder.Open(ctx, name)
	if err != nil {
		return nil, err
	}
	return struct {
		io.Reader
		io.Closer
	}{io.TeeReader(body, f.bar), body}, nil
}

func (l backupLocation) open(ctx context.Context) (io.ReadCloser, int64, error) {
	if l.bucket != nil {
		body, size, err := l.bucket.WithRetries(s3.BackupRetryWindow).Get(ctx, l.key)
		if err != nil {
			err = fmt.Errorf("read %s: %w", l.name, err)
		}
		return body, size, err
	}
	info, err := os.Stat(l.name)
	if err != nil {
		return nil, 0, err
	}
	f, err := os.Open(l.name)
	return f, info.Size(), err
}
