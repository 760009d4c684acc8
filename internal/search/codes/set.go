package codes

import (
	"encoding/binary"
	"errors"
	"math"
	"unsafe"

	"granary.dev/granary/internal/search/simd"
)

// ErrCorrupt says that bytes are not the codes of so many rows of that width.
var ErrCorrupt = errors.New("codes: corrupt")

// Set has the codes of some rows, ordered by cluster: a code's number in that order is its
// place. A set is searched in the form in which it is stored: the parts below, one after
// another, and then the number of clusters.
type Set struct {
	blocks  []byte // see [simd.BlockBytes]; a block may have codes of several clusters
	centres []int8 // a row for each cluster
	scales  words  // of the centres
	radii   words  // root of the mean square distance of a cluster's rows from its centre
	starts  words  // cluster c has the places from starts[c] up to starts[c+1]
	rows    words  // place → row

	data []byte // all of it
}

// words are little-endian values of 32 bits.
type words []byte

func (w words) len() int { return len(w) / 4 }

func (w words) at(i int) uint32 { return binary.LittleEndian.Uint32(w[4*i:]) }

func (w words) float(i int) float32 { return math.Float32frombits(w.at(i)) }

func (w words) put(i int, v uint32) { binary.LittleEndian.PutUint32(w[4*i:], v) }

func (w words) putFloat(i int, f float32) { w.put(i, math.Float32bits(f)) }

// shape decides where the parts of a set lie.
type shape struct{ rows, width, clusters int }

func (s shape) blockBytes() int {
	return (s.rows + simd.BlockRows - 1) / simd.BlockRows * simd.BlockBytes(s.width)
}

func (s shape) bytes() int { return s.blockBytes() + s.clusters*s.width + 4*(3*s.clusters+s.rows+2) }

// over divides data, which has the size that bytes tells.
func (s shape) over(data []byte) *Set {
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

func (s shape) empty() *Set {
	data := make(words, s.bytes())
	data.put(data.len()-1, uint32(s.clusters))
	return s.over(data)
}

// Bytes returns the stored form, which is the set's own memory; nil for a nil set.
func (s *Set) Bytes() []byte {
	if s == nil {
		return nil
	}
	return s.data
}

// Open takes over what [Set.Bytes] gave for so many rows of that width. Its error is [ErrCorrupt].
func Open(data []byte, rows, width int) (*Set, error) {
	if len(data) < 4 {
		return nil, ErrCorrupt
	}
	form := shape{rows: rows, width: width, clusters: int(words(data[len(data)-4:]).at(0))}
	if form.clusters < 1 || form.clusters > rows || form.bytes() != len(data) {
		return nil, ErrCorrupt
	}
	s := form.over(data)
	sound := s.starts.at(0) == 0 && s.starts.at(form.clusters) == uint32(rows)
	for c := range form.clusters {
		sound = sound && s.starts.at(c) <= s.starts.at(c+1)
	}
	for place := range rows {
		sound = sound && s.rows.at(place) < uint32(rows)
	}
	if !sound {
		return nil, ErrCorrupt
	}
	return s, nil
}
