//go:build !noasm

package attention

import (
	"cmp"
	"math"

	"granary.dev/granary/internal/pipeline/embed/gemm"
)

// With VNNI, a CPU multiplies twice as many int16 as float32 values per instruction. A pair is two of them in
// 32 bits. Pairs are typed float32, so that [gemm.Kernel.PackTransposed] can move them.
//
// Scores are transposed: a register holds those of 16 queries for one key, so softmax needs no shuffles.
const (
	lanes     = gemm.TileCols
	pairDepth = 2 * lanes // the depth of a head must be a multiple of it
)

// pairSpace holds one head as pairs.
type pairSpace struct {
	rows          []float32 // tokens × depth/2
	queries, keys []float32 // those rows, transposed in panels
	values        []float32 // tokens/2 × depth: a pair belongs to two consecutive tokens
	scores        []float32 // two blocks of queries, each tokens × lanes
}

// AttendRounded is like [Space.Attend], but rounds its operands to about 14 bits where that is faster. qkv and
// attended must extend to a multiple of 16 rows.
func (s *Space) AttendRounded(kernel gemm.Kernel, qkv, attended []float32, shape Shape) {
	stride, depth, p := 3*shape.Width, shape.Width/shape.Heads, &s.pairs
	if !kernel.HasVNNI() || depth%pairDepth != 0 {
		s.Attend(kernel, qkv, attended, shape)
		return
	}
	shape.Window = cmp.Or(shape.Window, shape.Tokens)
	padded := gemm.RoundUp(shape.Tokens, lanes)
	_, _ = qkv[padded*stride-1], attended[padded*shape.Width-1] // the assembly checks nothing
	if size := (padded + lanes) * depth / 2; len(p.rows) < size || len(p.scores) < 2*padded*lanes {
		*p = pairSpace{
			make([]float32, size),
			make([]float32, size),
			make([]float32, size),
			make([]float32, size),
			make([]float32, 2*padded*lanes),
		}
	}
	for head := range shape.Heads {
		q, v := qkv[head*depth:], qkv[2*shape.Width+head*depth:]
		scoreUnit := p.packPanels(
			kernel,
			p.queries,
			q,
			shape,
		) * p.packPanels(
			kernel,
			p.keys,
			q[shape.Width:],
			shape,
		) * math.Log2E
		valueUnit := largest(&v[0], shape.Tokens, stride, depth) / math.MaxInt16
		roundPairs(&p.values[0], &v[0], (shape.Tokens+1)/2, 2*stride, depth, stride, 1/valueUnit)
		for first := 0; first < shape.Queries; first += lanes {
			block := first / lanes % 2
			if block == 0 {
				p.score(first, shape, scoreUnit)
			}
			weights, from := weigh(p.scores[block*len(p.scores)/2:], first, shape)
			for col := 0; col < depth; col += 2 * lanes {
				multiplyPairs(&attended[first*shape.Width+head*depth+col], shape.Width, lanes, 1,
					&weights[0], &p.values[from/2*depth+col], depth, lanes, len(weights)/lanes, valueUnit/math.MaxInt16)
			}
		}
	}
}

// packPanels rounds the queries or keys of a head so finely that no dot product exceeds 32 bits, and returns their unit.
func (p *pairSpace) packPanels(kernel gemm.Kernel, panels, src []float32, shape Shape) (unit float32) {
	stride, depth, padded := 3*shape.Width, shape.Width/shape.Heads, gemm.RoundUp(shape.Tokens, lanes)
	unit = largest(&src[0], shape.Tokens, stride, depth) / float32(int(math.Sqrt(float64(math.MaxInt32/depth))))
	roundPairs(&p.rows[0], &src[0], shape.Tokens, stride, depth/2, depth/2, 1/unit)
	clear(p.rows[shape.Tokens*depth/2 : padded*depth/2])
	kernel.PackTransposed(panels, p.rows, padded, depth/2, depth/2)
	return unit
}

// score computes the scores of two blocks of queries for the keys in their reach.
func (p *pairSpace) score(first int, shape Shape, unit float32) {
	pairs := shape.Width / shape.Heads / 2
	from, to := max(0, first-shape.Window)/lanes*lanes, min(shape.Tokens, first+2*lanes+shape.Window)
	multiplyPairs(&p.scores[from*lanes], lanes, len(p.scores)/2, (to-from+lanes-1)/lanes,
		&p.keys[from*pairs], &p.queries[first*pairs], lanes, lanes*pairs, pairs, unit)
}

// weigh turns the scores of a block of queries into weights for the keys in their reach, which begin at the even
// position from. A pair belongs to two consecutive keys, and a query's weights add up to about [math.MaxInt16].
func weigh(scores []float32, first int, shape Shape) (weights []float32, from int) {
	from, to := max(0, first-shape.Window)&^1, min(shape.Tokens, first+lanes+shape.Window)
	end := gemm.RoundUp(to, 2)
	for key := from; key < min(to, first+lanes-shape.Window); key++ {
		exclude(scores[key*lanes:][key+shape.Window+1-first : lanes])
	}
	for key := first + shape.Window + 1; key < to; key++ {
		exclude(scores[key*lanes:][:key-shape.Window-first])
	}
	exclude(scores[to*lanes : end*lanes])
	softmaxPairs(&scores[from*lanes], (end-from)/2, &exp2Numbers)
	return scores[from*lanes:][:(end-from)/2*lanes], from
}

func exclude(scores []float32) {
	for i := range scores {
		scores[i] = -math.MaxFloat32 / 2
	}
}

// exp2Numbers are the coefficients of a polynomial within 1e-4 of 2^x on [0, 1], the highest power first. The lowest
// exponent and the sum of the weights follow.
var exp2Numbers = [...]float32{0.0780245, 0.2260672, 0.6958335, 0.9999252, -60, math.MaxInt16}

// largest returns the largest magnitude in rows of width numbers, but at least 1e-15.
//
//go:noescape
func largest(src *float32, rows, stride, width int) float32

// roundPairs fills rows of width pairs. The second number of a pair lies offset after the first.
//
//go:noescape
func roundPairs(dst, src *float32, rows, stride, width, offset int, factor float32)

// multiplyPairs sets tiles of 16 rows and 32 columns, one below the other: c[r][j] = unit · Σ a[i][r]·b[i][j] for
// i < depth. a has a panel for each tile. The last 16 columns of c and b begin at rightC and rightB.
//
//go:noescape
func multiplyPairs(c *float32, ldc, rightC, tiles int, a, b *float32, ldb, rightB, depth int, unit float32)

// softmaxPairs replaces 2n rows of binary logarithms by n rows of pairs, with the softmax of each column.
//
//go:noescape
func softmaxPairs(scores *float32, n int, numbers *[6]float32)
