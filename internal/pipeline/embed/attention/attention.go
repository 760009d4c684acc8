// Package attention computes transformer self-attention, softmax(q·kᵀ)·v.
package attention

import (
	"cmp"
	"math"

	"granary.dev/granary/internal/pipeline/embed/gemm"
)

// queryRows is how many queries are scored together. Their scores stay in the first-level cache,
// and with a sliding window they share most of their keys.
const queryRows = 2 * gemm.TileRows

// Shape describes the attention over one text.
type Shape struct {
	Tokens       int
	Queries      int // leading tokens whose output is needed
	Width, Heads int
	Window       int // how far a token attends to each side; 0 for no limit
}

// Space is the scratch memory for one head over one text. It serves one call at a time.
type Space struct {
	keys   []float32 // packed kᵀ: depth × tokens
	values []float32 // packed v: tokens × depth
	scores []float32 // queryRows × tokens, rounded up to tiles
	out    []float32 // queryRows × depth
	pairs  pairSpace
}

// NewSpace allocates for texts of so many tokens, and heads of this depth or less.
func NewSpace(tokens, depth int) Space {
	cols := gemm.RoundUp(tokens, gemm.TileCols)
	return Space{
		keys:   make([]float32, cols*depth),
		values: make([]float32, cols*depth),
		scores: make([]float32, queryRows*cols),
		out:    make([]float32, queryRows*depth),
	}
}

// Attend computes softmax(q·kᵀ)·v from qkv, whose rows hold q, k and v side by side, to attended.
// The factor 1/√depth is already part of q. qkv must extend to a whole tile of rows; the results
// of those extra rows are discarded.
func (s *Space) Attend(kernel gemm.Kernel, qkv, attended []float32, shape Shape) {
	stride, depth := 3*shape.Width, shape.Width/shape.Heads
	shape.Window = cmp.Or(shape.Window, shape.Tokens)
	for head := range shape.Heads {
		q := qkv[head*depth:]
		kernel.PackTransposed(s.keys, q[shape.Width:], shape.Tokens, depth, stride)
		packRows(s.values, q[2*shape.Width:], shape.Tokens, depth, stride)
		for first := 0; first < shape.Queries; first += queryRows {
			n := min(queryRows, shape.Queries-first)
			s.attendRows(kernel, q[first*stride:], first, n, shape)
			for r := range n {
				copy(attended[(first+r)*shape.Width+head*depth:][:depth], s.out[r*depth:])
			}
		}
	}
}

// attendRows computes s.out for the n queries from first on.
func (s *Space) attendRows(kernel gemm.Kernel, q []float32, first, n int, shape Shape) {
	depth, rows := shape.Width/shape.Heads, gemm.RoundUp(n, gemm.TileRows)
	// The keys [from, to) are in reach of any of these queries. from is the start of a panel.
	from, to := max(0, first-shape.Window)/gemm.TileCols*gemm.TileCols, min(shape.Tokens, first+n+shape.Window)
	cols := gemm.RoundUp(to-from, gemm.TileCols)
	scores, out := s.scores[:rows*cols], s.out[:rows*depth]
	clear(scores)
	kernel.MultiplyAdd(
		rows,
		q,
		3*shape.Width,
		gemm.Panels{Rows: depth, Cols: cols, Data: s.keys[from*depth:]},
		scores,
		cols,
	)
	for r := range n {
		row := scores[r*cols:][:cols]
		start, end := max(0, first+r-shape.Window-from), min(to, first+r+shape.Window+1)-from
		for i := range row[:start] {
			row[i] = -math.MaxFloat32
		}
		kernel.Softmax(row, end)
		// Softmax leaves tiny numbers outside the window, whose products would be subnormal and slow.
		clear(row[:start])
		clear(row[end:])
	}
	clear(out)
	for col := 0; col < depth; col += gemm.TileCols {
		values := gemm.Panels{
			Rows: to - from,
			Cols: gemm.TileCols,
			Data: s.values[col*shape.Tokens+from*gemm.TileCols:],
		}
		kernel.MultiplyAdd(rows, scores, cols, values, out[col:], depth)
	}
}

// packRows packs n rows of src as rows: the result is n × depth, where depth is
// a multiple of gemm.TileCols.
func packRows(dst, src []float32, n, depth, stride int) {
	for col := 0; col < depth; col += gemm.TileCols {
		for r := range n {
			line := [gemm.TileCols]float32(src[r*stride+col:]) // unlike copy, this is inlined
			*(*[gemm.TileCols]float32)(dst[col*n+r*gemm.TileCols:]) = line
		}
	}
}
