// Package spill keeps the vectors that do not fit in memory in encrypted temporary files.
package spill

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"
	"unsafe"
)

// ErrUnreadable reports that vectors spilled to disk cannot be read.
var ErrUnreadable = errors.New("search: a part of the index cannot be read")

// Store creates the files for rows that do not fit in memory.
type Store struct {
	dir     string
	log     *slog.Logger
	buffers sync.Pool    // *rowBuffer
	failed  atomic.Int64 // time of the last disk failure, in Unix nanoseconds

	mu     sync.Mutex
	open   map[*os.File]int64 // with their sizes
	closed bool
}

// NewStore returns a store for files in dir.
func NewStore(dir string, log *slog.Logger) *Store {
	return &Store{dir: dir, log: log, open: make(map[*os.File]int64)}
}

// blockRows is how many rows are read or written at a time.
const blockRows = 256

// File holds rows that are encrypted individually, so that each can be read alone. The file is
// unlinked and its key exists only in memory (INV15). Both disappear with the last view that uses
// the rows, or with the process. The file is read rather than mapped, because a bad sector in a
// mapped file kills the process.
type File struct {
	store  *Store
	file   *os.File
	aead   cipher.AEAD
	stride int
	count  int
	failed atomic.Pointer[error]
}

// rowBuffer holds the buffers for reading or writing a block of rows.
type rowBuffer struct {
	sealed, plain []byte
	number        [12]byte
}

// nonce returns the row number as a nonce. Each row is written once per key, and cannot be
// decrypted at another position.
func (b *rowBuffer) nonce(row int) []byte {
	binary.LittleEndian.PutUint64(b.number[:], uint64(row))
	return b.number[:]
}

func (s *Store) buffer() *rowBuffer {
	if b, ok := s.buffers.Get().(*rowBuffer); ok {
		return b
	}
	return &rowBuffer{}
}

// Create returns an empty file for rows of stride bytes.
func (s *Store) Create(stride int) (*File, error) {
	var key [32]byte
	_, _ = rand.Read(key[:]) // never fails
	block, err := aes.NewCipher(key[:])
	if err != nil {
		return nil, s.recordFailure(err)
	}
	f := &File{store: s, stride: stride}
	if f.aead, err = cipher.NewGCM(block); err != nil {
		return nil, s.recordFailure(err)
	}
	if f.file, err = s.createUnlinked(); err != nil {
		return nil, s.recordFailure(err)
	}
	runtime.AddCleanup(f, s.release, f.file) // views outlive their index, and nobody closes them
	return f, nil
}

func (s *Store) createUnlinked() (*os.File, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return nil, os.ErrClosed
	}
	file, err := os.CreateTemp(s.dir, "rows-")
	if err != nil {
		return nil, err
	}
	if err := os.Remove(file.Name()); err != nil {
		return nil, errors.Join(err, file.Close())
	}
	s.open[file] = 0
	return file, nil
}

// recordFailure records and logs a disk failure, and returns err.
func (s *Store) recordFailure(err error) error {
	s.failed.Store(time.Now().UnixNano())
	s.log.Warn("failed to move vectors to disk; they stay in memory", "error", err)
	return err
}

// FailedRecently reports whether the disk failed within the last minute. This backoff avoids
// filling a nearly full disk over and over.
func (s *Store) FailedRecently() bool {
	return time.Since(time.Unix(0, s.failed.Load())) < time.Minute
}

func (s *Store) release(file *os.File) {
	s.mu.Lock()
	delete(s.open, file)
	s.mu.Unlock()
	_ = file.Close() // the content is no longer needed
}

// Close closes all files. Later reads fail.
func (s *Store) Close() {
	s.mu.Lock()
	open := s.open
	s.open, s.closed = nil, true
	s.mu.Unlock()
	for file := range open {
		s.release(file)
	}
}

// Bytes returns the size of the open files.
func (s *Store) Bytes() (n int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, size := range s.open {
		n += size
	}
	return n
}

func (f *File) offset(row int) int64 { return int64(row) * int64(f.stride+f.aead.Overhead()) }

// Append adds all of the rows or none. It must not be called again after an error.
func (f *File) Append(rows []int8) error { return f.Write(f.count, rows) }

// Write stores rows from a position on. No position may be written twice, because it is the nonce.
func (f *File) Write(at int, rows []int8) error {
	b := f.store.buffer()
	defer f.store.buffers.Put(b)
	for block := range slices.Chunk(unsafe.Slice((*byte)(unsafe.Pointer(unsafe.SliceData(rows))), len(rows)), blockRows*f.stride) {
		offset := f.offset(at)
		b.sealed = b.sealed[:0]
		for row := range slices.Chunk(block, f.stride) {
			b.sealed = f.aead.Seal(slices.Grow(b.sealed, int(f.offset(1))), b.nonce(at), row, nil)
			at++
		}
		if _, err := f.file.WriteAt(b.sealed, offset); err != nil {
			return f.store.recordFailure(err)
		}
	}
	f.count = max(f.count, at)
	f.store.mu.Lock()
	defer f.store.mu.Unlock()
	if !f.store.closed {
		f.store.open[f.file] = f.offset(f.count)
	}
	return nil
}

// Read calls take with the rows [from, to), one block at a time, and with the number of each
// block's first row. Unreadable rows read as zeros, see [File.Err].
func (f *File) Read(from, to int, take func(at int, rows []int8)) {
	b := f.store.buffer()
	for ; from < to; from += blockRows {
		if err := f.open(b, from, min(blockRows, to-from)); err != nil {
			failed := fmt.Errorf("%w: %w", ErrUnreadable, err)
			f.failed.Store(&failed)
			clear(b.plain)
		}
		take(from, unsafe.Slice((*int8)(unsafe.Pointer(unsafe.SliceData(b.plain))), len(b.plain)))
	}
	f.store.buffers.Put(b)
}

// open reads and decrypts n rows into b.plain.
func (f *File) open(b *rowBuffer, from, n int) error {
	each := int(f.offset(1))
	b.sealed = slices.Grow(b.sealed[:0], n*each)[:n*each]
	b.plain = slices.Grow(b.plain[:0], n*f.stride)[:n*f.stride]
	if _, err := f.file.ReadAt(b.sealed, f.offset(from)); err != nil {
		return err
	}
	for i := range n {
		if _, err := f.aead.Open(b.plain[:i*f.stride], b.nonce(from+i), b.sealed[i*each:][:each], nil); err != nil {
			return err
		}
	}
	return nil
}

// Len counts the rows.
func (f *File) Len() int { return f.count }

// Discard frees a file that will not be read.
func (f *File) Discard() { f.store.release(f.file) }

// Err wraps [ErrUnreadable] once a read has failed.
func (f *File) Err() error {
	if err := f.failed.Load(); err != nil {
		return *err
	}
	return nil
}
