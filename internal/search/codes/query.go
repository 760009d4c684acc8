package codes

import (
	"slices"

	"granary.dev/granary/internal/search/simd"
)

// Query is a vector prepared for searching the sets of its width.
type Query struct {
	values []int16
	scale  float32
	length float32
	tables []byte // for each four rotated values, their sum under each of the 16 sign combinations
	terms  simd.Terms
}

// tableRange is the largest sum of eight table entries before rounding, which adds up to a half to each.
const tableRange = 255 - 8/2

// NewQuery prepares the vector scale × values. values has the width of a row, and is scaled as
// [simd.Dot] requires.
func NewQuery(values []int16, scale float32) *Query {
	q := &Query{values: values, scale: scale, tables: make([]byte, 4*len(values))}
	x := rotate(newRotation(len(values)), values, scale)
	var widest, square float32
	for group := range slices.Chunk(x, simd.Lanes) {
		var sum float32
		for _, f := range group {
			sum, square = sum+abs(f), square+float32(f*f)
		}
		widest = max(widest, sum)
		q.terms.Offset += sum
	}
	q.length, q.terms.Unit = sqrt(square), 2*widest/tableRange
	if q.terms.Unit == 0 {
		return q
	}
	for at := 0; at < len(x); at += 4 {
		low, high := q.pair(x[at], x[at+1]), q.pair(x[at+2], x[at+3])
		table := (*[16]byte)(q.tables[4*at:])
		for signs := range table {
			table[signs] = byte(low[signs&3] + high[signs>>2] + 0.5)
		}
	}
	return q
}

// pair returns ±a ±b in units, raised by |a| + |b| so that none is negative.
func (q *Query) pair(a, b float32) [4]float32 {
	a, b = a/q.terms.Unit, b/q.terms.Unit
	raise := abs(a) + abs(b)
	return [4]float32{raise + a + b, raise - a + b, raise + a - b, raise - a - b}
}
