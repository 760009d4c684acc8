package backup

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"slices"
	"strings"
	"sync"
	"time"

	"granary.dev/granary/internal/s3"
)

// Upload writes a backup to an object, which appears only if write succeeds.
func Upload(ctx context.Context, client *s3.Client, key string, write func(io.Writer) error) error {
	w, err := client.NewWriter(ctx, key)
	if err != nil {
		return err
	}
	return finish(ctx, w, write(w))
}

// Bucket is a [Destination] in a folder of an S3 bucket. Objects cannot be renamed, so a backup is complete only
// once its marker object, NAME.partial, has been deleted.
type Bucket struct {
	Client  *s3.Client
	StoreID string
}

func (b Bucket) prefix() string { return filePrefix + b.StoreID + "-" }

// String returns the folder's URL.
func (b Bucket) String() string { return b.Client.URL("") }

// read returns the complete backups, oldest first, and the modification time of each incomplete backup's marker.
func (b Bucket) read(ctx context.Context) (files []File, partial map[string]time.Time, err error) {
	partial = make(map[string]time.Time)
	err = b.Client.List(ctx, b.prefix(), func(page []s3.Object) error {
		for _, o := range page {
			if key, ok := strings.CutSuffix(o.Key, partialSuffix); ok {
				partial[key] = o.Modified()
			} else if created, err := time.Parse(timeLayout+fileSuffix, strings.TrimPrefix(o.Key, b.prefix())); err == nil {
				files = append(files, File{Name: o.Key, Created: created, Bytes: o.Size})
			}
		}
		return nil
	})
	files = slices.DeleteFunc(files, func(f File) bool { _, is := partial[f.Name]; return is })
	slices.SortFunc(files, func(a, b File) int { return a.Created.Compare(b.Created) })
	return files, partial, err
}

// List implements [Destination].
func (b Bucket) List(ctx context.Context, now time.Time) (files []File, busy bool, err error) {
	files, partial, err := b.read(ctx)
	for _, written := range partial {
		busy = busy || now.Sub(written) < activeFor
	}
	return files, busy, err
}

// Add implements [Destination].
func (b Bucket) Add(
	ctx context.Context,
	now time.Time,
	write func(io.Writer) error,
	verify func(io.Reader) error,
) (string, error) {
	_, partial, err := b.read(ctx)
	for key, written := range partial {
		if err == nil && now.Sub(written) > abandonedAfter {
			err = b.discard(ctx, key)
		}
	}
	key := b.prefix() + now.UTC().Format(timeLayout) + fileSuffix
	if err == nil {
		err = b.mark(ctx, key)
	}
	if err != nil {
		return "", err
	}
	if err := b.writeAndVerify(ctx, key, write, verify); err != nil {
		_ = b.discard(ctx, key) // if this fails, a later backup discards it
		return "", err
	}
	return b.Client.URL(key), b.Client.Delete(ctx, key+partialSuffix)
}

func (b Bucket) mark(ctx context.Context, key string) error {
	return b.Client.Put(ctx, key+partialSuffix, []byte("This backup is not complete and verified.\n"))
}

// writeAndVerify uploads a backup and reads it back. It keeps rewriting the marker, so that other nodes see that
// the backup is still running.
func (b Bucket) writeAndVerify(
	ctx context.Context,
	key string,
	write func(io.Writer) error,
	verify func(io.Reader) error,
) error {
	var renewing sync.WaitGroup
	done := make(chan struct{})
	defer renewing.Wait()
	defer close(done)
	renewing.Go(func() {
		for {
			select {
			case <-done:
				return
			case <-time.After(schedulePoll):
				_ = b.mark(ctx, key) // if this fails, the lock still excludes other nodes
			}
		}
	})
	if err := Upload(ctx, b.Client, key, write); err != nil {
		return err
	}
	body, _, err := b.Client.Get(ctx, key)
	if err != nil {
		return err
	}
	return errors.Join(verify(body), body.Close())
}

// discard deletes an incomplete backup and its multipart uploads. It deletes the marker last, so that the backup
// is never listed as complete.
func (b Bucket) discard(ctx context.Context, key string) error {
	uploads, err := b.Client.Uploads(ctx, key)
	packs, packsErr := b.Client.Uploads(ctx, b.dataFolder())
	err = errors.Join(err, packsErr)
	for _, u := range slices.Concat(uploads, packs) {
		err = errors.Join(err, b.Client.AbortUpload(ctx, u))
	}
	if s3.IsRejection(err) { // leftover parts must not prevent all later backups
		err = nil
	}
	if err = errors.Join(err, b.Client.Delete(ctx, key)); err != nil {
		return err
	}
	return b.Client.Delete(ctx, key+partialSuffix)
}

// Open implements [Folder].
func (b Bucket) Open(ctx context.Context, name string) (io.ReadCloser, error) {
	body, _, err := b.Client.Get(ctx, name)
	if s3.IsNotFound(err) {
		err = &fs.PathError{Op: "open", Path: b.Client.URL(name), Err: fs.ErrNotExist}
	}
	return body, err
}

func (b Bucket) dataFolder() string { return dataFolderOf(b.StoreID) }

func (b Bucket) listData(ctx context.Context) (map[string]int64, error) {
	sizes := make(map[string]int64)
	return sizes, b.Client.List(ctx, b.dataFolder(), func(page []s3.Object) error {
		for _, o := range page {
			if !strings.HasSuffix(o.Key, "/") {
				sizes[o.Key] = o.Size
			}
		}
		return nil
	})
}

func (b Bucket) create(ctx context.Context, name string) (pendingFile, error) {
	return b.Client.NewWriter(ctx, name)
}

func (b Bucket) remove(ctx context.Context, name string) error { return b.Client.Delete(ctx, name) }
