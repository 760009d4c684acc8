package sandbox

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"io"
	"os"
)

// Scratch is a temporary file whose bytes are encrypted with a key that only this
// process has, and the worker that reads the file: what is left of it on the disk, after
// its removal or a crash, is of no use. It is written once from the start and then read
// anywhere.
type Scratch struct {
	f     *os.File
	key   []byte
	block cipher.Block
}

// NewScratch makes an empty file in dir.
func NewScratch(dir, pattern string) (*Scratch, error) {
	key := make([]byte, 32)
	if _, err := rand.Read(key); err != nil {
		return nil, err
	}
	f, err := os.CreateTemp(dir, pattern)
	return withKey(f, key, err)
}

// openScratch opens the file of another process for reading.
func openScratch(path string, key []byte) (*Scratch, error) {
	f, err := os.Open(path)
	return withKey(f, key, err)
}

func withKey(f *os.File, key []byte, err error) (*Scratch, error) {
	if err != nil {
		return nil, err
	}
	block, err := aes.NewCipher(key)
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return &Scratch{f: f, key: key, block: block}, nil
}

// at is the key stream from a block of the file on.
func (s *Scratch) at(block int64) cipher.Stream {
	var counter [aes.BlockSize]byte
	binary.BigEndian.PutUint64(counter[8:], uint64(block))
	return cipher.NewCTR(s.block, counter[:])
}

// ReadFrom implements io.ReaderFrom, for an empty file.
func (s *Scratch) ReadFrom(r io.Reader) (int64, error) { return io.Copy(s.Writer(), r) }

// Writer returns the writer of an empty file.
func (s *Scratch) Writer() io.Writer { return cipher.StreamWriter{S: s.at(0), W: s.f} }

// ReadAt implements io.ReaderAt.
func (s *Scratch) ReadAt(p []byte, offset int64) (int, error) {
	n, err := s.f.ReadAt(p, offset)
	stream := s.at(offset / aes.BlockSize)
	var skip [aes.BlockSize]byte
	stream.XORKeyStream(skip[:offset%aes.BlockSize], skip[:offset%aes.BlockSize])
	stream.XORKeyStream(p[:n], p[:n])
	return n, err
}

// Remove closes the file and removes it.
func (s *Scratch) Remove() error { return errors.Join(s.f.Close(), os.Remove(s.f.Name())) }
