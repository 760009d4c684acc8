package codes

import (
	"encoding/binary"
	"errors"
	"math"
	"unsafe"

	"granary.dev/granary/internal/search/simd"
)

// ErrCorrupt reports bytes that are not valid codes for the given row count and width.
var ErrCorrupt = errors.New("codes: corrupt")

// Set holds the codes of some rows, ordered by cluster. A code's index in that order is its slot.
// A set is searched in its stored form: the parts below, one after another, and then the number of
// clusters.
type Set struct {
	blocks  []byte // see [simd.BlockBytes]; a block may have codes of several clusters
	centres []int8 // a row for each cluster
	scales  words  // of the centres
	radii   words  // root of the mean square distance of a cluster's rows from its centre
	starts  words  // cluster c has the slots [starts[c], starts[c+1])
	rows    words  // slot → row

	data []byte // the whole stored form
}

// words is a sequence of little-endian 32-bit values.
type words []byte

func (w words) len() int { return len(w) / 4 }

func (w words) at(i int) uint32 { return binary.LittleEndian.Uint32(w[4*i:]) }

func (w words) float(i int) float32 { return math.Float32frombits(w.at(i)) }

func (w words) put(i int, v uint32) { binary.LittleEndian.PutUint32(w[4*i:], v) }

func (w words) putFloat(i int, f float32) { w.put(i, math.Float32bits(f)) }

// shape determines the layout of a set.
type shape struct{ rows, width, clusters int }

func (s shape) blockBytes() int {
	return (s.rows + simd.BlockRows - 1) / simd.BlockRows * simd.BlockBytes(s.width)
}

func (s shape) bytes() int { return s.blockBytes() + s.clusters*s.width + 4*(3*s.clusters+s.rows+2) }

// split returns the set stored in data, whose length must be s.bytes().
func (s shape) split(data []byte) *Set {
	set := &Set{data: data}
	take := func(n int) (part []byte) {
		part, data = data[:n:n], data[n:]
		return part
	}
	set.blocks = take(s.blockBytes())
	centres := take(s.clusters * s.width)
	set.centres = unsafe.Slice((*int8)(unsafe.Pointer(&centres[0])), len(centres))
	set.scales, set.radii = take(4*s.clusters), take(4*s.clusters)
	set.starts, set.rows = take(4*s.clusters+4), take(4*s.rows)
	return set
}

func (s shape) newSet() *Set {
	data := make(words, s.bytes())
	data.put(data.len()-1, uint32(s.clusters))
	return s.split(data)
}

// Bytes returns the stored form without copying it, or nil for a nil set.
func (s *Set) Bytes() []byte {
	if s == nil {
		return nil
	}
	return s.data
}

// Open takes ownership of data from [Set.Bytes], for the given row count and width. The only error
// is [ErrCorrupt].
func Open(data []byte, rows, width int) (*Set, error) {
	if len(data) < 4 {
		return nil, ErrCorrupt
	}
	form := shape{rows: rows, width: width, clusters: int(words(data[len(data)-4:]).at(0))}
	if form.clusters < 1 || form.clusters > rows || form.bytes() != len(data) {
		return nil, ErrCorrupt
	}
	s := form.split(data)
	valid := s.starts.at(0) == 0 && s.starts.at(form.clusters) == uint32(rows)
	for c := range form.clusters {
		valid = valid && s.starts.at(c) <= s.starts.at(c+1)
	}
	for slot := range rows {
		valid = valid && s.rows.at(slot) < uint32(rows)
	}
	if !valid {
		return nil, ErrCorrupt
	}
	return s, nil
}
