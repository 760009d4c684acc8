package codec

import (
	"fmt"
	"io"

	"granary.dev/granary/internal/domain/storeapi"
)

// Parts describes a value that is stored either inline in a row or in numbered parts.
type Parts struct {
	Name   string // for errors
	Inline []byte
	Count  int
	Sum    uint32
	// Fetch returns part n, and may reuse the memory of buf. A missing part is empty.
	Fetch func(n int, buf []byte) ([]byte, error)
	// Release, if set, is called by Close. Inline is not read afterwards.
	Release func()
}

// prefetchParts is the number of parts that are fetched while one is being read.
const prefetchParts = 2

type fetched struct {
	data []byte
	err  error
}

type partReader struct {
	Parts
	codec      *Codec
	requested  int
	pending    []chan fetched
	part, rest []byte
	read       uint32 // checksum so far
	sealed     bool   // encrypted parts are authenticated on decryption, and need no checksum
	err        error
}

// Open returns a reader of the parts, in order. It fails with ErrCorrupt at a missing part, and at the end if
// the parts are not encrypted and their checksum does not match.
func (c *Codec) Open(p Parts) io.ReadCloser {
	r := &partReader{Parts: p, codec: c, rest: p.Inline, read: c.Sum(p.Inline)}
	for range prefetchParts {
		r.prefetch(nil)
	}
	return r
}

func (r *partReader) prefetch(buf []byte) {
	if r.requested == r.Count {
		return
	}
	n, done := r.requested, make(chan fetched, 1)
	r.requested, r.pending = n+1, append(r.pending, done)
	go func() {
		data, err := r.Fetch(n, buf)
		if err == nil && len(data) == 0 {
			err = fmt.Errorf("%w: %s has missing parts", storeapi.ErrCorrupt, r.Name)
		}
		done <- fetched{data, err}
	}()
}

// Read implements io.Reader.
func (r *partReader) Read(p []byte) (int, error) {
	if len(r.rest) == 0 && r.err == nil {
		r.err = r.next()
	}
	n := copy(p, r.rest)
	r.rest = r.rest[n:]
	return n, r.err
}

func (r *partReader) next() error {
	if len(r.pending) == 0 {
		if !r.sealed && r.read != r.Sum {
			return fmt.Errorf("%w: %s", storeapi.ErrCorrupt, r.Name)
		}
		return io.EOF
	}
	got := <-r.pending[0]
	if r.pending = r.pending[1:]; got.err != nil {
		return got.err
	}
	if r.part == nil {
		r.sealed = Sealed(got.data)
	}
	r.prefetch(r.part[:0])
	if r.part, r.rest = got.data, got.data; !r.sealed {
		r.read = r.codec.SumMore(r.read, got.data)
	}
	return nil
}

// Close waits for the fetches in flight.
func (r *partReader) Close() error {
	for _, done := range r.pending {
		<-done
	}
	if r.pending, r.rest = nil, nil; r.Release != nil {
		r.Release()
	}
	return nil
}
