// Package section writes and reads the file of a compiled model: a sequence of arrays, each after
// its length and aligned to a cache line. Reading copies nothing, so arrays can be used in a
// memory-mapped file. Numbers are in the machine's byte order, which is little-endian on every
// supported platform.
package section

import (
	"encoding/binary"
	"errors"
	"io"
	"unsafe"
)

const (
	alignment  = 64
	lengthSize = 8
)

// ErrInvalid means that a section is truncated or has an unexpected size.
var ErrInvalid = errors.New("invalid section")

// Element is what an array can hold.
type Element interface {
	byte | int32 | uint32 | uint64 | float32 | float64
}

// padding returns the bytes between a length that starts at offset and its array.
func padding(offset int) int { return -(offset + lengthSize) & (alignment - 1) }

// Writer writes sections. After the first error it writes nothing.
type Writer struct {
	To     io.Writer
	Err    error
	offset int
}

// Write appends an array.
func Write[T Element](w *Writer, values []T) {
	var zero T
	data := unsafe.Slice((*byte)(unsafe.Pointer(unsafe.SliceData(values))), len(values)*int(unsafe.Sizeof(zero)))
	header := make([]byte, lengthSize+padding(w.offset))
	binary.LittleEndian.PutUint64(header, uint64(len(data)))
	for _, part := range [][]byte{header, data} {
		if w.Err == nil {
			_, w.Err = w.To.Write(part)
			w.offset += len(part)
		}
	}
}

// Reader reads sections in order. After the first error it returns nil.
type Reader struct {
	Data   []byte
	Err    error
	offset int
}

// AnyLength is for arrays whose length only the file knows.
const AnyLength = -1

// Read returns the next array, which must have n elements. It shares memory with r.Data.
func Read[T Element](r *Reader, n int) []T {
	var zero T
	start, width := r.offset+lengthSize+padding(r.offset), int(unsafe.Sizeof(zero))
	if r.Err != nil || start > len(r.Data) {
		r.Err = ErrInvalid
		return nil
	}
	size := binary.LittleEndian.Uint64(r.Data[r.offset:])
	if size > uint64(len(r.Data)-start) || n != AnyLength && int(size) != n*width {
		r.Err = ErrInvalid
		return nil
	}
	r.offset = start + int(size)
	if int(size) < width {
		return nil
	}
	return unsafe.Slice((*T)(unsafe.Pointer(&r.Data[start])), int(size)/width)
}
