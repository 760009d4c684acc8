package hub

import (
	"context"
	"crypto/sha1"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"slices"
)

// maxResumes bounds how often one pull continues a file after its connection broke.
const maxResumes = 10

// ErrChecksum means that a downloaded file differs from the hub's checksum.
var ErrChecksum = errors.New("the download does not match its checksum")

// download fetches files into the staging folder. A file is written under its own name and checked
// as a whole, so whatever an earlier attempt left is either completed or replaced.
type download struct {
	repo        *repository
	dir         string // the staging folder
	cached      string // the folder of the copy in the cache, if there is one
	report      func(Progress)
	done, total int64 // bytes of finished files, and of all
}

// begin removes what an earlier attempt staged and this commit does not have.
func (d *download) begin(files []file) error {
	for _, f := range files {
		d.total += f.Size
	}
	return fs.WalkDir(os.DirFS(d.dir), ".", func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() || slices.ContainsFunc(files, func(f file) bool { return f.Path == path }) {
			return err
		}
		return os.Remove(filepath.Join(d.dir, path))
	})
}

func (d *download) fetchAll(ctx context.Context, files []file) error {
	for _, f := range files {
		if err := d.fetch(ctx, f); err != nil {
			return fmt.Errorf("%s: %s: %w", d.repo.name, f.Path, err)
		}
		d.done += f.Size
		d.report(Progress{File: f.Path, Done: d.done, Total: d.total})
	}
	return nil
}

func (d *download) fetch(ctx context.Context, f file) error {
	path, cached := filepath.Join(d.dir, f.Path), filepath.Join(d.cached, f.Path)
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	if f.matches(path) {
		return nil
	}
	if f.matches(cached) && copyFile(path, cached) == nil {
		return nil
	}
	// The part that an earlier attempt left may be of another commit. Then the file is fetched again.
	for {
		resumed, err := d.complete(ctx, f, path)
		if err != nil || f.matches(path) {
			return err
		}
		if err := os.Remove(path); err != nil {
			return err
		}
		if !resumed {
			return fmt.Errorf("%w; pull the model again", ErrChecksum)
		}
	}
}

// complete appends the missing bytes to a file, and reports whether it had some before.
func (d *download) complete(ctx context.Context, f file, path string) (resumed bool, err error) {
	out, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE, 0o644)
	if err != nil {
		return false, err
	}
	defer func() { err = errors.Join(err, out.Sync(), out.Close()) }()
	size, err := out.Seek(0, io.SeekEnd)
	resumed = size > 0
	for resumes := 0; err == nil && size < f.Size; resumes++ {
		before := size
		size, err = d.receive(ctx, f, out, size)
		if size > before && ctx.Err() == nil && resumes < maxResumes {
			err = nil
		}
	}
	return resumed, err
}

// receive does one request for the bytes from size on, and returns the file's new size.
func (d *download) receive(ctx context.Context, f file, out *os.File, size int64) (int64, error) {
	response, err := d.repo.get(ctx, "/"+d.repo.name+"/resolve/"+d.repo.commit+"/"+f.Path, size)
	if err != nil {
		return size, err
	}
	defer func() { _ = response.Body.Close() }()
	if response.StatusCode != http.StatusPartialContent { // the server ignores ranges
		if err := out.Truncate(0); err != nil {
			return size, err
		}
		size = 0
	}
	buffer := make([]byte, 256<<10)
	for size < f.Size {
		n, failure := response.Body.Read(buffer[:min(int64(len(buffer)), f.Size-size)])
		if _, err := out.WriteAt(buffer[:n], size); err != nil {
			return size, err
		}
		size += int64(n)
		d.report(Progress{File: f.Path, Done: d.done + size, Total: d.total})
		if failure != nil && size < f.Size {
			return size, fmt.Errorf("the download was interrupted: %w; pull the model again to resume", failure)
		}
	}
	return size, nil
}

// matches reports whether a local file has this size and checksum.
func (f file) matches(path string) bool {
	in, err := os.Open(path)
	if err != nil {
		return false
	}
	defer func() { _ = in.Close() }()
	if info, err := in.Stat(); err != nil || info.Size() != f.Size {
		return false
	}
	sum, want := sha256.New(), f.OID
	if f.LFS != nil {
		want = f.LFS.OID
	} else {
		// Small files have only the hash of their Git blob, which is SHA-1 in most repositories.
		if len(want) == 2*sha1.Size {
			sum = sha1.New()
		}
		_, _ = fmt.Fprintf(sum, "blob %d\x00", f.Size)
	}
	_, err = io.Copy(sum, in)
	return err == nil && hex.EncodeToString(sum.Sum(nil)) == want
}

func copyFile(to, from string) error {
	in, err := os.Open(from)
	if err != nil {
		return err
	}
	defer func() { _ = in.Close() }()
	out, err := os.Create(to)
	if err != nil {
		return err
	}
	_, err = io.Copy(out, in)
	return errors.Join(err, out.Sync(), out.Close())
}
