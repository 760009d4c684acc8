package backup

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"strings"
	"sync"
	"time"

	"granary.dev/granary/internal/s3"
)

// maxMarkerBytes is more than the content of any marker.
const maxMarkerBytes = 1 << 10

// Bucket is a [Destination] in a folder of an S3 bucket. Objects cannot be renamed, so a backup is complete only
// once its marker object, NAME.partial, has been deleted.
type Bucket struct {
	Client  *s3.Client
	StoreID string
	Owner   string // as in [Directory]
}

// retrying returns the client for the requests whose failure would cost the backup. Cleanup uses the plain
// client, so that it does not delay the report of an outage.
func (b Bucket) retrying() *s3.Client { return b.Client.WithRetries(s3.BackupRetryWindow) }

func (b Bucket) prefix() string { return filePrefix + b.StoreID + "-" }

// String returns the folder's URL.
func (b Bucket) String() string { return b.Client.URL("") }

// read returns the complete backups, oldest first, and the modification time of each incomplete backup's marker.
func (b Bucket) read(ctx context.Context) (files []File, partial map[string]time.Time, err error) {
	partial = make(map[string]time.Time)
	err = b.retrying().List(ctx, b.prefix(), func(page []s3.Object) error {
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
	err := b.discardIf(ctx, func(_ string, written time.Time) (bool, error) {
		return now.Sub(written) > abandonedAfter, nil
	})
	if err != nil {
		return "", err
	}

	key := b.prefix() + now.UTC().Format(timeLayout) + fileSuffix
	if err := b.retrying().Put(ctx, key+partialSuffix, b.marker()); err != nil {
		return "", err
	}
	if err := b.writeAndVerify(ctx, key, write, verify); err != nil {
		_ = discard(ctx, b.Client, key, key) // if this fails, the next backup discards it
		return "", err
	}
	return b.Client.URL(key), b.retrying().Delete(ctx, key+partialSuffix)
}

// marker returns the content of this owner's markers.
func (b Bucket) marker() []byte {
	return []byte("This backup is not complete and verified.\n" + ownerTag(b.Owner) + "\n")
}

func (b Bucket) discardInterrupted(ctx context.Context) error {
	return b.discardIf(ctx, func(key string, _ time.Time) (bool, error) {
		body, err := b.Open(ctx, key+partialSuffix)
		if errors.Is(err, fs.ErrNotExist) || errors.Is(err, ErrArchived) {
			return false, nil // the backup was just completed, or is old enough for Add to discard it
		}
		if err != nil {
			return false, err
		}

		marker, err := io.ReadAll(io.LimitReader(body, maxMarkerBytes))
		return bytes.Equal(marker, b.marker()), errors.Join(err, body.Close())
	})
}

// discardIf discards the incomplete backups that isDead selects, given the time of their marker.
func (b Bucket) discardIf(ctx context.Context, isDead func(key string, written time.Time) (bool, error)) error {
	_, partial, err := b.read(ctx)
	if err != nil {
		return err
	}

	for key, written := range partial {
		dead, err := isDead(key, written)
		if dead && err == nil {
			err = discard(ctx, b.retrying(), key, key, b.dataFolder())
		}
		if err != nil {
			return err
		}
	}
	return nil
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
				_ = b.Client.Put(ctx, key+partialSuffix, b.marker()) // the lock excludes other nodes anyway
			}
		}
	})
	if err := Upload(ctx, b.Client, key, write); err != nil {
		return err
	}
	body, err := b.Open(ctx, key)
	if err != nil {
		return err
	}
	return errors.Join(verify(body), body.Close())
}

// discard deletes an incomplete backup, and the multipart uploads with the given prefixes. It deletes the marker
// last, so that the backup is never listed as complete.
func discard(ctx context.Context, client *s3.Client, key string, uploadPrefixes ...string) error {
	for _, prefix := range uploadPrefixes {
		// A missing permission leaves parts behind, which must not prevent all later backups.
		if err := abortUploads(ctx, client, prefix); err != nil && !s3.IsRejection(err) {
			return err
		}
	}

	if err := client.Delete(ctx, key); err != nil {
		return err
	}
	return client.Delete(ctx, key+partialSuffix)
}

func abortUploads(ctx context.Context, client *s3.Client, prefix string) error {
	uploads, err := client.Uploads(ctx, prefix)
	if err != nil {
		return err
	}

	for _, u := range uploads {
		if err := client.AbortUpload(ctx, u); err != nil {
			return err
		}
	}
	return nil
}

func (b Bucket) sizes(ctx context.Context, prefix string) (map[string]int64, error) {
	sizes := make(map[string]int64)
	err := b.retrying().List(ctx, prefix, func(page []s3.Object) error {
		for _, o := range page {
			if !strings.Contains(strings.TrimPrefix(o.Key, prefix), "/") {
				sizes[o.Key] = o.Size
			}
		}
		return nil
	})
	return sizes, err
}

func (b Bucket) discardUploads(ctx context.Context, prefix string, before time.Time) error {
	uploads, err := b.Client.Uploads(ctx, prefix)
	for _, u := range uploads {
		if err == nil && u.Initiated.Before(before) {
			err = b.Client.AbortUpload(ctx, u)
		}
	}
	if s3.IsRejection(err) { // as in discard
		return nil
	}
	return err
}

// Open implements [Folder].
func (b Bucket) Open(ctx context.Context, name string) (io.ReadCloser, error) {
	body, _, err := b.retrying().Get(ctx, name)
	switch {
	case s3.IsNotFound(err):
		return nil, &fs.PathError{Op: "open", Path: b.Client.URL(name), Err: fs.ErrNotExist}
	case s3.HasCode(err, s3.CodeArchived):
		return nil, b.archivedError(name)
	}
	return body, err
}

func (b Bucket) archivedError(name string) error {
	return fmt.Errorf("%s: %w", b.Client.URL(name), ErrArchived)
}

// ledgerFolder is a subfolder, because objects cannot be backdated.
func (Bucket) ledgerFolder() string { return ledgerSubfolder }

func (b Bucket) createLedger(ctx context.Context, name string) (pendingFile, error) {
	return b.create(ctx, name)
}

func (b Bucket) dataFolder() string { return dataFolderOf(b.StoreID) }

func (b Bucket) listData(ctx context.Context) (map[string]dataFile, error) {
	files := make(map[string]dataFile)
	return files, b.retrying().List(ctx, b.dataFolder(), func(page []s3.Object) error {
		for _, o := range page {
			if !strings.HasSuffix(o.Key, "/") {
				files[o.Key] = dataFile{size: o.Size, storageClass: o.StorageClass}
			}
		}
		return nil
	})
}

func (b Bucket) checkAvailable(ctx context.Context, name string, file dataFile) error {
	archived, err := b.retrying().IsArchived(ctx, s3.Object{Key: name, StorageClass: file.storageClass})
	if archived {
		return b.archivedError(name)
	}
	return err
}

func (b Bucket) create(ctx context.Context, name string) (pendingFile, error) {
	return b.retrying().NewWriter(ctx, name)
}

func (b Bucket) remove(ctx context.Context, name string) error { return b.retrying().Delete(ctx, name) }
