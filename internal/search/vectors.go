package search

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/search/codes"
)

// vectorSet holds the vectors of one space in two planes of int8. The high plane
// alone is scanned; candidates are scored with both, which is about 16 bits:
//
//	x ≈ scale × (high + low/lowUnits)
//
// Rows are padded with zeros to a multiple of lanes.
type vectorSet struct {
	space    pipeline.Space
	dims     int
	chunks   []uint32 // vector → chunk; sorted, so a chunk's windows are adjacent
	scales   []float32
	high     *plane
	low      *plane  // nil: all zeros, as for vectors that came as int8
	maxScale float32 // largest of scales, which bounds the error of the high plane
	oneEach  bool    // row i is the only vector of chunk i

	codes  *codes.Set     // see [vectorSet.hasCodes]; without any, the set is always scanned
	stored *storedVectors // nil unless the set is read in place
}

const (
	lanes    = 32  // row length is a multiple of this
	lowUnits = 254 // the low plane divides a step of the high plane into this many
)

func strideOf(dims int) int { return (dims + lanes - 1) / lanes * lanes }

func (v *vectorSet) stride() int { return strideOf(v.dims) }

// newVectorSet returns an empty set with room for some rows.
func newVectorSet(space pipeline.Space, dims, rows int) vectorSet {
	return vectorSet{
		space:  space,
		dims:   dims,
		chunks: make([]uint32, 0, rows),
		scales: make([]float32, 0, rows),
		high:   newPlane(strideOf(dims), make([]int8, 0, rows*strideOf(dims))),
	}
}

// findVectors returns the set of a space and dimension.
func findVectors(sets []vectorSet, space pipeline.Space, dims int) *vectorSet {
	for i := range sets {
		if sets[i].space == space && sets[i].dims == dims {
			return &sets[i]
		}
	}
	return nil
}

// vectorBuilder gathers vectors in order of chunks.
type vectorBuilder struct {
	sets      []vectorSet
	omitCodes bool
}

// reserve preallocates for embeddings, so that planes of many megabytes are neither copied as they
// grow nor left oversized.
func (b *vectorBuilder) reserve(embeddings []pipeline.Embedding) {
	type shape struct {
		space pipeline.Space
		dims  int
	}
	counts := make(map[shape]int)
	for _, e := range embeddings {
		for _, x := range e.Vectors {
			counts[shape{e.Space, len(x)}]++
		}
	}
	for s, n := range counts {
		if s.dims == 0 || s.dims > MaxDims {
			continue // add rejects it
		}
		b.sets = append(b.sets, newVectorSet(s.space, s.dims, n))
	}
}

// add quantises the windows of one chunk. Chunks must be added in increasing order.
func (b *vectorBuilder) add(chunk uint32, e *pipeline.Embedding) error {
	for i, x := range e.Vectors {
		if len(x) == 0 || len(x) > MaxDims || len(x) != len(e.Vectors[0]) {
			return fmt.Errorf("%w: window %d of chunk %d has %d dimensions", ErrInvalidVectors, i, chunk, len(x))
		}
		set := findVectors(b.sets, e.Space, len(x))
		if set == nil {
			b.sets = append(b.sets, newVectorSet(e.Space, len(x), 0))
			set = &b.sets[len(b.sets)-1]
		}
		if !set.push(chunk, x) {
			return fmt.Errorf("%w: window %d of chunk %d is not finite", ErrInvalidVectors, i, chunk)
		}
	}
	return nil
}

func (b *vectorBuilder) finish(stop func() bool) []vectorSet {
	slices.SortFunc(b.sets, func(x, y vectorSet) int {
		return cmp.Or(cmp.Compare(x.space, y.space), cmp.Compare(x.dims, y.dims))
	})
	for i := range b.sets {
		v := &b.sets[i]
		v.chunks, v.scales = shrinkToFit(v.chunks), shrinkToFit(v.scales)
		v.high.shrink()
		v.low.shrink()
		v.maxScale, v.oneEach = slices.Max(v.scales), isIdentity(v.chunks) // a set is never empty
		if !b.omitCodes {
			v.buildCodes(stop)
		}
	}
	return b.sets
}

func isIdentity(x []uint32) bool {
	for i := range x {
		if x[i] != uint32(i) {
			return false
		}
	}
	return true
}

// push quantises x and appends it; false when x has a value that is not finite.
func (v *vectorSet) push(chunk uint32, x []float32) bool {
	var largest float64
	for _, f := range x {
		a := math.Abs(float64(f))
		if !(a <= math.MaxFloat32/256) { // also catches NaN
			return false
		}
		largest = max(largest, a)
	}
	scale := largest / 127
	high, low := v.grow(chunk, float32(scale))
	for i := 0; i < len(x) && scale > 0; i++ {
		units := float64(x[i]) / scale
		h := math.Round(units)
		high[i] = int8(h)
		if rest := int8(math.Round((units - h) * lowUnits)); rest != 0 {
			if low == nil {
				low = v.addLowPlane()
			}
			low[i] = rest
		}
	}
	return true
}

// grow appends a vector of zeros, and returns its rows. low is nil while the set has no low plane.
func (v *vectorSet) grow(chunk uint32, scale float32) (high, low []int8) {
	v.chunks, v.scales = append(v.chunks, chunk), append(v.scales, scale)
	if v.low != nil {
		low = v.low.grow()
	}
	return v.high.grow(), low
}

// addLowPlane gives the set a low plane of zeros, and returns its last row.
func (v *vectorSet) addLowPlane() []int8 {
	all := v.high.resident()
	v.low = newPlane(v.stride(), make([]int8, len(all)-v.stride(), cap(all)))
	return v.low.grow()
}

// queryVector is a query quantised for one space. It uses up to 15 bits per value, as many as keep
// a row's dot product within 32 bits.
type queryVector struct {
	values []int16 // padded
	scale  float32 // one unit of values
	sum    float32 // Σ|x|, which bounds the error of the high plane
}

func quantizeQuery(x []float32) queryVector {
	var largest, sum float64
	for _, f := range x {
		largest = max(largest, math.Abs(float64(f)))
		sum += math.Abs(float64(f))
	}
	q := queryVector{values: make([]int16, strideOf(len(x))), sum: float32(sum)}
	if largest == 0 {
		return q
	}
	// 127 × units × dims must stay below 2³¹.
	units := math.Min(math.MaxInt16, math.Floor(math.MaxInt32/(127*float64(len(x)))))
	scale := largest / units
	for i, f := range x {
		q.values[i] = int16(math.Round(float64(f) / scale))
	}
	q.scale = float32(scale)
	return q
}

// exactRows is the most rows that exact scores at a time. On disk they cost one read.
const exactRows = 16

// exact returns the cosines of q with n vectors, from both planes.
func (v *vectorSet) exact(q *queryVector, from, n int) (cosines [exactRows]float32) {
	var high, low [exactRows]int32
	v.high.dot(q.values, from, high[:n])
	if v.low != nil {
		v.low.dot(q.values, from, low[:n])
	}
	for i := range n {
		cosines[i] = float32(
			(float64(high[i]) + float64(low[i])/lowUnits) * float64(v.scales[from+i]) * float64(q.scale),
		)
	}
	return cosines
}

// row returns the first row of a chunk, and false when it has none.
func (v *vectorSet) row(chunk uint32) (int, bool) {
	if at := int(chunk); at < len(v.chunks) && v.chunks[at] == chunk && (at == 0 || v.chunks[at-1] < chunk) {
		return at, true // fast path for one vector per chunk
	}
	return slices.BinarySearch(v.chunks, chunk)
}

// best returns the highest cosine among the windows of a chunk and its window,
// and false when the chunk has no vector in this set.
func (v *vectorSet) best(q *queryVector, chunk uint32) (cosine float32, window int, ok bool) {
	at, ok := v.row(chunk)
	if !ok {
		return 0, 0, false
	}
	cosine, window = v.bestAt(q, at)
	return cosine, window, true
}

// bestAt is like best, for the chunk that row at belongs to.
func (v *vectorSet) bestAt(q *queryVector, at int) (cosine float32, window int) {
	at, end := v.windowsAt(at)
	for from := at; from < end; from += exactRows {
		n := min(exactRows, end-from)
		cosines := v.exact(q, from, n)
		for i, c := range cosines[:n] {
			if from+i == at || c > cosine {
				cosine, window = c, from+i-at
			}
		}
	}
	return cosine, window
}

// windowsAt returns the rows [from, to) of the chunk that row at belongs to.
func (v *vectorSet) windowsAt(at int) (from, to int) {
	chunk := v.chunks[at]
	from, to = at, at+1
	for from > 0 && v.chunks[from-1] == chunk {
		from--
	}
	for to < len(v.chunks) && v.chunks[to] == chunk {
		to++
	}
	return from, to
}

// prefetch begins to load row i, if it is in memory.
func (v *vectorSet) prefetch(i int) {
	v.high.prefetch(i)
	v.low.prefetch(i)
}

const (
	minCodedVectors = 512 // smaller sets are merged soon, and are fast to scan
	minCodedDims    = 64  // the signs of fewer dimensions carry too little information
)

// buildCodes builds the 1-bit codes of a complete set, if they are worthwhile. A set without codes
// is scanned. A merge never reuses clusters: they would not fit the new topics, and their centres
// would retain a trace of erased documents.
func (v *vectorSet) buildCodes(stop func() bool) {
	if !v.needsCodes() {
		return
	}
	var buf []int8
	read := func(from, to int) []int8 { return v.high.rows(from, to, &buf) }
	v.codes = codes.Build(codes.Rows{Width: v.stride(), Scales: v.scales, Read: read}, stop)
}

// needsCodes is false for vectors of the rescoring model, which are only looked up for candidates.
func (v *vectorSet) needsCodes() bool {
	return len(v.chunks) >= minCodedVectors && v.dims >= minCodedDims && v.space != pipeline.SpaceRescoring
}

// codeBytes returns the size of the codes, or 0 if the set has none.
func (v *vectorSet) codeBytes() int64 { return int64(len(v.codes.Bytes())) }
