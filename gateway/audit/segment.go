package audit

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"

	"granary.dev/granary/internal/atomicfile"
)

// disk stores segments. It is an interface so that tests can inject failures.
type disk interface {
	list() ([]*segment, error) // those of earlier runs, by number
	// create creates a segment and durably preallocates it, so that a full disk fails here and not on a later write.
	create(number, size int64) (*segment, error)
	// reuse creates a segment from another one's file, which works on a full disk.
	reuse(old, number int64) (*segment, error)
	open(number int64) (reading, error)
	remove(number int64) error
}

// reading is a segment that is open for reading.
type reading interface {
	io.ReaderAt
	io.Closer
}

// writer is a segment that is open for writing.
type writer interface {
	io.WriterAt
	io.Closer
	Sync() error
	Truncate(int64) error
}

// segment is one file of the log. One goroutine at a time writes it, another reads up
// to durable.
type segment struct {
	number  int64
	size    int64  // preallocated size
	file    writer // nil when it is of an earlier run
	written int64
	durable atomic.Int64
	closed  atomic.Bool // nothing more will be written to it
}

// free returns the bytes that remain.
func (s *segment) free() int64 { return s.size - s.written }

// forNew returns the bytes that remain for new calls. The second half is reserved for calls in flight.
func (s *segment) forNew() int64 { return s.free() - s.size/2 }

// write writes to the page cache, so the bytes survive a crash of the process but not of the machine.
func (s *segment) write(b []byte) error {
	if _, err := s.file.WriteAt(b, s.written); err != nil {
		return err
	}
	s.written += int64(len(b))
	return nil
}

// sync makes what was written durable.
func (s *segment) sync() error {
	upTo := s.written
	if s.durable.Load() == upTo {
		return nil
	}
	if err := s.file.Sync(); err != nil {
		return err
	}
	s.durable.Store(upTo)
	return nil
}

// end closes the segment, and truncates it to its durable part on a best-effort basis.
func (s *segment) end() {
	_ = s.file.Truncate(s.durable.Load())
	_ = s.file.Close()
	s.closed.Store(true)
}

const segmentSuffix = ".audit"

func segmentName(number int64) string { return fmt.Sprintf("%016d%s", number, segmentSuffix) }

// osDisk stores segments in a folder.
type osDisk struct{ dir string }

func (d osDisk) path(number int64) string { return filepath.Join(d.dir, segmentName(number)) }

func (d osDisk) list() ([]*segment, error) {
	entries, err := os.ReadDir(d.dir)
	if err != nil {
		return nil, fmt.Errorf("audit: %w", err)
	}
	var out []*segment
	for _, e := range entries {
		var number int64
		name, ok := strings.CutSuffix(e.Name(), segmentSuffix)
		if _, err := fmt.Sscanf(name, "%d", &number); !ok || err != nil || segmentName(number) != e.Name() {
			continue
		}
		size, err := trim(d.path(number))
		if err != nil {
			return nil, fmt.Errorf("audit: %w", err)
		}
		s := &segment{number: number}
		s.durable.Store(size)
		s.closed.Store(true)
		out = append(out, s)
	}
	slices.SortFunc(out, func(a, b *segment) int { return int(a.number - b.number) })
	return out, nil
}

// trimSpare is how many zeros trim keeps, because the last record may end in zeros.
const trimSpare = 64

// trim frees the space that a crashed process left unused, and returns the size.
func trim(path string) (size int64, err error) {
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	info, err := f.Stat()
	if err != nil {
		return 0, err
	}
	end := info.Size()
	var block [64 << 10]byte
	for end > 0 {
		b := block[:min(end, int64(len(block)))]
		if _, err := f.ReadAt(b, end-int64(len(b))); err != nil {
			return 0, err
		}
		if !isZero(b) {
			for b[len(b)-1] == 0 {
				b, end = b[:len(b)-1], end-1
			}
			break
		}
		end -= int64(len(b))
	}
	if end > 0 {
		end = min(end+trimSpare, info.Size())
	}
	if end == info.Size() {
		return end, nil
	}
	return end, f.Truncate(end)
}

func (d osDisk) create(number, size int64) (*segment, error) {
	f, err := os.OpenFile(d.spare(), os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return nil, err
	}
	// Filling the disk would make the embedded store release its reserve, which this file would then take.
	if lacksSpace(d.dir, size) {
		_, _ = f.Close(), os.Remove(d.spare()) // it is empty
		return nil, &os.PathError{Op: "create", Path: d.spare(), Err: syscall.ENOSPC}
	}
	return d.make(f, number, size)
}

func (d osDisk) reuse(old, number int64) (*segment, error) {
	if err := os.Rename(d.path(old), d.spare()); err != nil {
		return nil, err
	}
	f, err := os.OpenFile(d.spare(), os.O_WRONLY, 0)
	if err != nil {
		return nil, err
	}
	info, err := f.Stat()
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return d.make(f, number, info.Size())
}

// spare returns the temporary name of a segment being created. A file that a crash leaves there has no records.
func (d osDisk) spare() string { return filepath.Join(d.dir, "spare") }

// make fills the spare file with zeros and renames it to a segment.
func (d osDisk) make(f *os.File, number, size int64) (*segment, error) {
	s := &segment{number: number, size: size, file: dataFile{f}}
	err := fill(f, size)
	if err == nil {
		err = s.write([]byte(segmentMark))
	}
	if err == nil {
		err = f.Sync()
	}
	if err == nil {
		err = os.Rename(d.spare(), d.path(number))
	}
	if err == nil {
		s.durable.Store(s.written)
		err = atomicfile.SyncDir(d.dir)
	}
	if err != nil {
		_ = f.Close()
		_, _ = os.Remove(d.spare()), os.Remove(d.path(number)) // there is nothing in it
		return nil, err
	}
	return s, nil
}

// fill preallocates a segment. A later write then needs no new block and changes no size, so its sync costs one disk
// write and no file system commit.
func fill(f *os.File, size int64) error {
	// Linux caches a file in pieces as large as the writes that made it, and each sync walks through a whole one.
	const piece = 16 << 10
	for at := int64(0); at < size; at += piece {
		if _, err := f.WriteAt(zeros[:min(size-at, piece)], at); err != nil {
			return err
		}
	}
	return nil
}

// dataFile is a file whose size does not change: its data is synced, and nothing else.
type dataFile struct{ *os.File }

// Sync implements writer.
func (f dataFile) Sync() error { return syncData(f.File) }

func (d osDisk) open(number int64) (reading, error) { return os.Open(d.path(number)) }

func (d osDisk) remove(number int64) error { return os.Remove(d.path(number)) }
