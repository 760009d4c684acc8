// Package attention computes transformer self-attention, softmax(q·kᵀ)·v.
package attention

import "granary.dev/granary/internal/pipeline/embed/gemm"

// Space is the scratch memory for one head over one text. It serves one call at a time.
type Space struct {
	keys   []float32 // packed kᵀ: depth × tokens, later packed v: tokens × depth
	scores []float32 // tokens × tokens, both rounded up to tiles
	out    []float32 // tokens × depth
}

// NewSpace allocates for texts of so many tokens, and heads of this depth or less.
func NewSpace(tokens, depth int) Space {
	rows, cols := gemm.RoundUp(tokens, gemm.TileRows), gemm.RoundUp(tokens, gemm.TileCols)
	return Space{
		keys:   make([]float32, cols*depth),
		scores: make([]float32, rows*cols),
		out:    make([]float32, rows*depth),
	}
}

// Attend computes softmax(q·kᵀ)·v for the tokens [first, first+n) of a batch, from wide (q, k
// and v side by side, each of the given width) to attended. The factor 1/√depth is already
// part of q.
func (s *Space) Attend(kernel gemm.Kernel, wide, attended []float32, first, n, width, heads int) {
	stride, depth := 3*width, width/heads
	rows, cols := gemm.RoundUp(n, gemm.TileRows), gemm.RoundUp(n, gemm.TileCols)
	scores := s.scores[:rows*cols]
	out := s.out[:rows*depth]
	for head := range heads {
		// Tiles may extend into the next text's rows. Those results land in rows of scores and out
		// that are never read.
		q := wide[first*stride+head*depth:]
		k := q[width:]
		v := k[width:]

		clear(scores)
		keys := packTransposed(s.keys, k, n, depth, stride)
		kernel.MultiplyAdd(rows, q, stride, keys, scores, cols)
		for r := range n {
			kernel.Softmax(scores[r*cols:(r+1)*cols], n)
		}

		clear(out)
		values := packRows(s.keys, v, n, depth, stride)
		kernel.MultiplyAdd(rows, scores, cols, values, out, depth)
		for r := range n {
			to := (first+r)*width + head*depth
			copy(attended[to:to+depth], out[r*depth:(r+1)*depth])
		}
	}
}

// packTransposed packs n rows of src as columns: the result is depth × n.
func packTransposed(dst, src []float32, n, depth, stride int) gemm.Panels {
	p := gemm.Panels{Rows: depth, Cols: gemm.RoundUp(n, gemm.TileCols)}
	p.Data = dst[:p.Rows*p.Cols]
	clear(p.Data[(p.Cols-gemm.TileCols)*depth:]) // the last panel may not be full
	for r := range n {
		to := p.Data[(r/gemm.TileCols)*depth*gemm.TileCols+r%gemm.TileCols:]
		for i, v := range src[r*stride : r*stride+depth] {
			to[i*gemm.TileCols] = v
		}
	}
	return p
}

// packRows packs n rows of src as rows: the result is n × depth, where depth is
// a multiple of gemm.TileCols.
func packRows(dst, src []float32, n, depth, stride int) gemm.Panels {
	p := gemm.Panels{Rows: n, Cols: depth, Data: dst[:n*depth]}
	for col := 0; col < depth; col += gemm.TileCols {
		for r := range n {
			copy(p.Data[col*n+r*gemm.TileCols:][:gemm.TileCols], src[r*stride+col:])
		}
	}
	return p
}
