// Package simd implements the inner loops of search: for AVX2, for NEON (except BM25), and in portable Go
// for other CPUs and the build tag noasm.
//
// All three give bit-identical results, so the nodes of a cluster may have different CPUs. For
// that reason none uses fused multiply-add.
package simd

const (
	// Lanes is the row alignment: every row length is a positive multiple of it.
	Lanes = 32
	// BlockRows is how many codes [Estimate] reads at a time.
	BlockRows = 32
)

// Name returns "avx2", "neon" or "go".
func Name() string {
	if accelerated() {
		return instructions
	}
	return "go"
}

// fits reports whether the assembly, which checks nothing, supports rows of this length.
func fits(width int) bool { return accelerated() && width > 0 && width%Lanes == 0 }

// Dot computes out[i] = Σ q[j] × rows[i·len(q)+j]. The caller scales q so that the sum cannot overflow.
func Dot(q []int16, rows []int8, out []int32) {
	if !fits(len(q)) || len(out) == 0 {
		dotGo(q, rows, out)
		return
	}
	_ = rows[len(out)*len(q)-1]
	dotAsm(&q[0], &rows[0], &out[0], len(q), len(out))
}

// Butterfly multiplies src by factors and pairs its halves: dst[2i] is the sum of their
// i-th values, dst[2i+1] the difference. dst and src must not overlap.
func Butterfly(dst, src, factors []float32) {
	if !fits(len(src)) {
		butterflyGo(dst, src, factors)
		return
	}
	_, _ = dst[len(src)-1], factors[len(src)-1]
	butterflyAsm(&dst[0], &src[0], &factors[0], len(src)/2)
}

// Terms are the query parameters that [Estimate] needs besides the tables. The assembly depends on
// the field order.
type Terms struct{ Unit, Offset, Floor float32 }

// BlockBytes returns the size of a block of codes of width bits. Byte 32k+i holds bits 8k to 8k+7
// of row i. The bias of each row follows, and then the gain of each row, as little-endian float32.
func BlockBytes(width int) int { return BlockRows * (width/8 + 8) }

// Estimate computes out[i] = bias[i] + gain[i] × (sum[i] × Unit − Offset) for the rows of a
// block, and returns a bit for each that is above Floor. sum adds up what each four bits of
// a row select in their table of 16 bytes. It must fit 16 bits, and the part of it that
// comes from the eight tables of [Lanes] bits must fit a byte.
func Estimate(block, tables []byte, t *Terms, out *[BlockRows]float32) uint32 {
	width := len(tables) / 4
	if !fits(width) {
		return estimateGo(block, tables, t, out)
	}
	_ = block[BlockBytes(width)-1]
	return estimateAsm(&block[0], &tables[0], width/Lanes, t, out)
}

// Prefetch makes the CPU start loading values that will be read soon.
func Prefetch(values []int8) {
	if accelerated() && len(values) > 0 {
		prefetchAsm(&values[0], len(values))
	}
}
