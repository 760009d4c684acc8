package shard

import (
	"encoding/binary"
	"errors"
	"math"
)

// ErrCorrupt reports bytes that are not a head or a page, or a page that does not fit its head.
var ErrCorrupt = errors.New("shard: corrupt")

// reader decodes values. After a failure, everything reads as zero or empty.
type reader struct {
	data   []byte
	failed bool
}

func (r *reader) fail() { r.data, r.failed = nil, true }

func (r *reader) uint64() uint64 {
	n, size := binary.Uvarint(r.data)
	if size <= 0 {
		r.fail()
		return 0
	}
	r.data = r.data[size:]
	return n
}

func (r *reader) uint32() uint32 {
	if d := r.data; len(d) > 0 && d[0] < 0x80 {
		r.data = d[1:]
		return uint32(d[0])
	}
	n := r.uint64()
	if n > math.MaxUint32 {
		r.fail()
		return 0
	}
	return uint32(n)
}

// count reads a number of elements that take at least a byte each.
func (r *reader) count() int {
	n := uint64(r.uint32())
	if n > uint64(len(r.data)) {
		r.fail()
		return 0
	}
	return int(n)
}

// bytes returns the next n bytes without copying them.
func (r *reader) bytes(n int) (out []byte) {
	if n > len(r.data) {
		r.fail()
		return nil
	}
	out, r.data = r.data[:n:n], r.data[n:]
	return out
}

func (r *reader) text() string { return string(r.bytes(r.count())) }

func appendNumber[T int | uint32](out []byte, n T) []byte {
	return binary.AppendUvarint(out, uint64(n))
}

func appendText[T string | []byte](out []byte, text T) []byte {
	return append(appendNumber(out, len(text)), text...)
}
