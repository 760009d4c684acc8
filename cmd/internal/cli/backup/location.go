package backup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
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

FILE can also be s3://BUCKET/KEY. Set GRANARY_BACKUP_BUCKET_URL, GRANARY_BACKUP_BUCKET_ACCESS_KEY_ID,
GRANARY_BACKUP_BUCKET_SECRET_ACCESS_KEY and, if the URL does not contain it,
GRANARY_BACKUP_BUCKET_REGION. If none of them is set, the same names without BACKUP_ are used.`

// backupLocation is a backup's file or object.
type backupLocation struct {
	name   string
	bucket *s3.Client // nil for a file
	key    string
}

// find is [serverConfig.locate] for a backup that exists. A name as "granary backup list" prints it is looked up in
// backup.directory, unless the working directory has such a file.
func (s *serverConfig) find(name string) (backupLocation, error) {
	_, err := os.Lstat(name)
	if !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, fs.ErrPermission) || !backup.IsListedName(name) {
		return s.locate(name)
	}

	cfg, err := s.read()
	if err != nil {
		return backupLocation{}, err
	}
	if cfg.BackupDirectory != "" {
		name = strings.TrimSuffix(cfg.BackupDirectory, "/") + "/" + name
	}
	return s.locate(name)
}

// locate checks the path or URL of a backup.
func (s *serverConfig) locate(name string) (l backupLocation, err error) {
	bucket, key, inBucket := s3.ParseURL(name)
	if l.name = name; !inBucket {
		if err := backup.CheckLocalPath(name); err != nil {
			return l, cmdutil.Usagef("%v", err)
		}
		return l, nil
	}
	if key == "" || strings.HasSuffix(key, "/") {
		return l, cmdutil.Usagef("%s names no object; use s3://BUCKET/KEY", name)
	}

	var prefix string
	prefix, l.key = path.Split(key)
	if l.bucket, err = s.openBucket(bucket, prefix); err != nil {
		return l, cmdutil.Usagef("%s: %v", name, err)
	}
	return l, nil
}

// folder returns the directory or the bucket's folder that holds the backup.
func (l backupLocation) folder() backup.Destination {
	if l.bucket != nil {
		return backup.Bucket{Client: l.bucket}
	}
	return backup.Directory{Path: filepath.Dir(l.name)}
}

// sibling returns another file of the same folder.
func (l backupLocation) sibling(name string) backupLocation {
	if l.bucket != nil {
		return backupLocation{name: strings.TrimSuffix(l.name, l.key) + name, bucket: l.bucket, key: name}
	}
	return backupLocation{name: filepath.Join(filepath.Dir(l.name), name)}
}

// absolute returns a name that does not depend on the working directory.
func (l backupLocation) absolute() string {
	if name, err := filepath.Abs(l.name); err == nil && l.bucket == nil {
		return name
	}
	return l.name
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
	if l.bucket != nil {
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

	r.UseFolder(ctx, countedFolder{l.folder(), bar})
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
