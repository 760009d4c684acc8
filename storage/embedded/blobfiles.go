package embedded

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/google/uuid"

	"granary.dev/granary/internal/atomicfile"
	"granary.dev/granary/internal/domain/storeapi"
)

// blobFiles manages the files of large blobs. A file's name is the blob's ID, a UUID that the store generated,
// so no client input becomes part of a path.
type blobFiles struct {
	blobs string // DIR/blobs
	tmp   string // DIR/tmp

	mu      sync.Mutex
	writers map[string]*blobWriter // open writers, whose files garbage collection skips
	readers map[*trackedFile]struct{}
	closed  bool

	sweeping sync.Mutex
	swept    atomic.Bool // false at startup and after a failed removal: a file may have outlived its row
}

func openBlobFiles(dir string) (*blobFiles, error) {
	b := &blobFiles{
		blobs:   filepath.Join(dir, "blobs"),
		tmp:     filepath.Join(dir, "tmp"),
		writers: map[string]*blobWriter{},
		readers: map[*trackedFile]struct{}{},
	}
	for _, d := range []string{b.blobs, b.tmp} {
		if err := os.MkdirAll(d, 0o700); err != nil {
			return nil, fmt.Errorf("embedded: create blob directory: %w", err)
		}
	}
	return b, nil
}

// begin registers a writer. It returns false if the store is closed.
func (b *blobFiles) begin(w *blobWriter) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.closed {
		return false
	}
	b.writers[w.id] = w
	return true
}

func (b *blobFiles) end(id string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	delete(b.writers, id)
}

func (b *blobFiles) writing(id string) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	_, ok := b.writers[id]
	return ok
}

// abortAll aborts every open writer and rejects new ones.
func (b *blobFiles) abortAll() {
	b.mu.Lock()
	b.closed = true
	open := slices.Collect(maps.Values(b.writers))
	b.mu.Unlock()
	for _, w := range open {
		w.Abort()
	}
}

func (b *blobFiles) path(id string) string { return filepath.Join(b.blobs, id[:2], id) }

func (b *blobFiles) createTemp(id string) (*os.File, error) {
	return os.OpenFile(filepath.Join(b.tmp, id), os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
}

// publish syncs a temporary file and renames it to its final name.
func (b *blobFiles) publish(f *os.File, id string) error {
	err := errors.Join(f.Sync(), f.Close())
	if err == nil {
		err = b.move(f.Name(), id)
	}
	if err != nil {
		_ = os.Remove(f.Name()) // if it was already renamed, garbage collection removes it
	}
	return err
}

func (b *blobFiles) move(tmp, id string) error {
	final := b.path(id)
	shard := filepath.Dir(final)
	switch err := os.Mkdir(shard, 0o700); {
	case err == nil:
		if err := atomicfile.SyncDir(b.blobs); err != nil {
			return err
		}
	case !errors.Is(err, fs.ErrExist):
		return err
	}
	if err := os.Rename(tmp, final); err != nil {
		return err
	}
	return atomicfile.SyncDir(shard)
}

func (b *blobFiles) discard(f *os.File) error {
	return errors.Join(f.Close(), os.Remove(f.Name()))
}

func (b *blobFiles) open(id string) (*os.File, error) { return os.Open(b.path(id)) }

// trackedFile is an open blob file. Its descriptor keeps the bytes on disk after the file is removed.
type trackedFile struct {
	*os.File
	files *blobFiles
	owner storeapi.Identity // only the tenant if the blob was unclaimed when it was opened
}

// openTracked opens a file that closeDeleted can close.
func (b *blobFiles) openTracked(owner storeapi.Identity, id string) (*trackedFile, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	f, err := b.open(id)
	if err != nil {
		return nil, err
	}
	r := &trackedFile{File: f, files: b, owner: owner}
	b.readers[r] = struct{}{}
	return r, nil
}

// Close implements io.Closer. It does nothing if the file is already closed.
func (r *trackedFile) Close() error {
	r.files.mu.Lock()
	defer r.files.mu.Unlock()
	if _, open := r.files.readers[r]; !open {
		return nil
	}
	delete(r.files.readers, r)
	return r.File.Close()
}

// closeDeleted closes the removed files that belonged to the grain, or to its tenant and no grain.
func (b *blobFiles) closeDeleted(id storeapi.Identity) (err error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for r := range b.readers {
		if r.owner != id && r.owner != (storeapi.Identity{Tenant: id.Tenant}) {
			continue
		}
		if _, missing := os.Stat(r.Name()); errors.Is(missing, fs.ErrNotExist) {
			delete(b.readers, r)
			err = errors.Join(err, r.File.Close())
		}
	}
	return err
}

// sweepIfNeeded calls sweep if a file may have outlived its row. Concurrent callers wait for it.
func (b *blobFiles) sweepIfNeeded(sweep func() error) error {
	b.sweeping.Lock()
	defer b.sweeping.Unlock()
	if b.swept.Swap(true) {
		return nil
	}
	err := sweep()
	if err != nil {
		b.swept.Store(false)
	}
	return err
}

func (b *blobFiles) remove(id string) error { return removeDurably(b.path(id)) }

// removeDurably removes a file so that a power failure cannot bring it back.
func removeDurably(path string) error {
	err := os.Remove(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	return atomicfile.SyncDir(filepath.Dir(path))
}

// each calls visit for every file whose name is a blob id, published or not.
func (b *blobFiles) each(visit func(id, path string, published bool) error) error {
	for _, root := range []string{b.tmp, b.blobs} {
		err := filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
			if err != nil {
				if errors.Is(err, fs.ErrNotExist) { // removed during the walk
					return nil
				}
				return err
			}
			if d.IsDir() || uuid.Validate(d.Name()) != nil {
				return nil // not a blob file
			}
			return visit(d.Name(), path, root == b.blobs)
		})
		if err != nil {
			return fmt.Errorf("embedded: walk blob files: %w", err)
		}
	}
	return nil
}
