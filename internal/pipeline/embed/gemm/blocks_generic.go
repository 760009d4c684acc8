package gemm

import (
	"encoding/binary"
	"math"
)

func genericBlocks() *blockKernel { return &blockKernel{round: genericRound, tile: genericBlockTile} }

func genericRound(dst []block, src, grains []float32, unit float32) {
	for i := range dst {
		values := src[i*blockDepth:][:blockDepth]
		var squares, pair float64
		for j := 0; j < blockDepth; j += 2 {
			v, w := float64(values[j]), float64(values[j+1])
			squares, pair = squares+v*v+w*w, max(pair, math.Abs(v)+math.Abs(w))
		}
		scale := max(math.Sqrt(squares)*float64(grains[i]), pair/mostPair, leastScale)
		b, inverse := block{scale: float32(scale) * unit}, 1/scale
		for j := range b.pairs {
			v := int8(math.RoundToEven(float64(values[2*j]) * inverse))
			w := int8(math.RoundToEven(float64(values[2*j+1]) * inverse))
			b.pairs[j] = [4]int8{v, w, v, w}
			b.sum += int32(v) + int32(w)
		}
		start := int16(-weightOffset * b.sum)
		b.start = [2]int16{start, start}
		dst[i] = b
	}
}

func genericBlockTile(rows int, a []block, lda int, panel []byte, c []float32, ldc int, _ fetch) {
	for d := range len(panel) / blockBytes {
		for r := range rows {
			a[r*lda+d].times((*[blockBytes]byte)(panel[d*blockBytes:]), (*[blockCols]float32)(c[r*ldc:]))
		}
	}
}

// times adds the block's product with weights to c. Four sums share a uint64; carries between them
// cancel by the end, when each fits in 16 bits.
func (b *block) times(weights *[blockBytes]byte, c *[blockCols]float32) {
	const (
		each   = 0x0001_0001_0001_0001
		firsts = 0xff * each
		middle = 1 << 15 // keeps sums above zero
	)
	start, scale := uint64(middle-weightOffset*int64(b.sum))*each, b.scale*upperHalf
	for half := range 2 {
		s0, s1, s2, s3 := start, start, start, start
		for i := range b.pairs {
			x, y := uint64(b.pairs[i][0]), uint64(b.pairs[i][1])
			line := (*[blockCols]byte)(weights[(2*i+half)*blockCols:])
			product := func(w uint64) uint64 { return x*(w&firsts) + y*(w>>8&firsts) }
			s0 += product(binary.LittleEndian.Uint64(line[:]))
			s1 += product(binary.LittleEndian.Uint64(line[8:]))
			s2 += product(binary.LittleEndian.Uint64(line[16:]))
			s3 += product(binary.LittleEndian.Uint64(line[24:]))
		}
		for i, sums := range [...]uint64{s0, s1, s2, s3} {
			sums ^= middle * each
			col := 8*half + 2*i
			c[col] += scale * float32(int16(sums))
			c[col+TileCols] += scale * float32(int16(sums>>16))
			c[col+1] += scale * float32(int16(sums>>32))
			c[col+1+TileCols] += scale * float32(int16(sums>>48))
		}
	}
}
