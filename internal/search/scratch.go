package search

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
)

// ErrUnreadable says that vectors which an index has moved to disk cannot be read. The index
// is of no more use, and has to be loaded again.
var ErrUnreadable = errors.New("search: vectors on disk cannot be read")

// scratch makes the files for rows that have no room in memory.
type scratch struct {
	dir     string
	log     *slog.Logger
	buffers sync.Pool    // *rowBuffer
	failed  atomic.Int64 // when the disk last took nothing, in Unix nanoseconds

	mu     sync.Mutex
	open   map[*os.File]int64 // with their sizes
	closed bool
}

// rowFile has rows that are sealed one by one, so that each can be read alone. The file has no
// name and its key is in memory only (INV15): both end with the last view that has the
// rows, or with the process. It is read and not mapped, since a bad sector in a mapped
// file kills the process.
type rowFile struct {
	of     *scratch
	file   *os.File
	aead   cipher.AEAD
	stride int
	count  int
	failed atomic.Pointer[error]
}

// rowBuffer is what reading or writing a block of rows needs.
type rowBuffer struct {
	sealed, plain []byte
	number        [12]byte
}

// nonce is the number of the row: each is written once under a key, and opens in no other place.
func (b *rowBuffer) nonce(row int) []byte {
	binary.LittleEndian.PutUint64(b.number[:], uint64(row))
	return b.number[:]
}

func (s *scratch) buffer() *rowBuffer {
	if b, ok := s.buffers.Get().(*rowBuffer); ok {
		return b
	}
	return &rowBuffer{}
}

func (s *scratch) create(stride int) (*rowFile, error) {
	var key [32]byte
	_, _ = rand.Read(key[:]) // never fails
	block, err := aes.NewCipher(key[:])
	if err != nil {
		return nil, s.refused(err)
	}
	f := &rowFile{of: s, stride: stride}
	if f.aead, err = cipher.NewGCM(block); err != nil {
		return nil, s.refused(err)
	}
	if f.file, err = s.nameless(); err != nil {
		return nil, s.refused(err)
	}
	runtime.AddCleanup(f, s.close, f.file) // views outlive their index, and nobody closes them
	return f, nil
}

func (s *scratch) nameless() (*os.File, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return nil, ErrClosed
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

// refused notes that the disk has taken nothing.
func (s *scratch) refused(err error) error {
	s.failed.Store(time.Now().UnixNano())
	s.log.Warn("failed to move vectors to disk; they stay in memory", "error", err)
	return err
}

// resting tells that the disk has failed of late. One that is nearly full is not filled over and over.
func (s *scratch) resting() bool { return time.Since(time.Unix(0, s.failed.Load())) < time.Minute }

func (s *scratch) close(file *os.File) {
	s.mu.Lock()
	delete(s.open, file)
	s.mu.Unlock()
	_ = file.Close() // nothing in it is needed any more
}

func (s *scratch) closeAll() {
	s.mu.Lock()
	open := s.open
	s.open, s.closed = nil, true
	s.mu.Unlock()
	for file := range open {
		s.close(file)
	}
}

func (s *scratch) bytes() (n int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, size := range s.open {
		n += size
	}
	return n
}

func (f *rowFile) offset(row int) int64 { return int64(row) * int64(f.stride+f.aead.Overhead()) }

// append adds all of the rows or none. It must not be called again after an error.
func (f *rowFile) append(rows []int8) error {
	b := f.of.buffer()
	defer f.of.buffers.Put(b)
	count := f.count
	for block := range slices.Chunk(asBytes(rows), planeBlock*f.stride) {
		b.sealed = b.sealed[:0]
		for row := range slices.Chunk(block, f.stride) {
			b.sealed = f.aead.Seal(slices.Grow(b.sealed, int(f.offset(1))), b.nonce(count), row, nil)
			count++
		}
		if _, err := f.file.Write(b.sealed); err != nil {
			return f.of.refused(err)
		}
	}
	f.count = count
	f.of.mu.Lock()
	defer f.of.mu.Unlock()
	if !f.of.closed {
		f.of.open[f.file] = f.offset(count)
	}
	return nil
}

// read calls take with the rows [from, to), some at a time, and the number of the first of them.
func (f *rowFile) read(from, to int, take func(at int, rows []int8)) {
	b := f.of.buffer()
	for ; from < to; from += planeBlock {
		if err := f.open(b, from, min(planeBlock, to-from)); err != nil {
			failed := fmt.Errorf("%w: %w", ErrUnreadable, err)
			f.failed.Store(&failed)
			clear(b.plain)
		}
		take(from, asInt8(b.plain))
	}
	f.of.buffers.Put(b)
}

// open reads n rows into b.plain.
func (f *rowFile) open(b *rowBuffer, from, n int) error {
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

func (f *rowFile) err() error {
	if err := f.failed.Load(); err != nil {
		return *err
	}
	return nil
}
