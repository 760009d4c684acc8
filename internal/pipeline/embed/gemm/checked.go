//go:build (amd64 || arm64) && !noasm

package gemm

import (
	"math"
	"slices"
)

// The assembly uses raw pointers without checks, so these wrappers do the bounds checks.

func checked(rows int, f func(depth int, a *float32, lda int, b *float32, c *float32, ldc int)) tile {
	return func(depth int, a []float32, lda int, b []float32, c []float32, ldc int) {
		checkTile(rows, depth, a, lda, b, c, ldc)
		f(depth, &a[0], lda, &b[0], &c[0], ldc)
	}
}

func checkedUnpack(f func(dst *float32, src *byte, n int, scale float32)) func([]float32, []byte, float32) {
	return func(dst []float32, src []byte, scale float32) {
		if n := min(len(dst), len(src)) / TileCols; n > 0 {
			f(&dst[0], &src[0], n, scale)
		}
	}
}

func checkedRow(f func(fours int, a *float32, b *byte, scale float32, c *float32)) row {
	return func(a []float32, b []byte, scale float32, c []float32) {
		_, _ = b[len(a)*TileCols-1], c[TileCols-1]
		f(len(a)/rowStep, &a[0], &b[0], scale, &c[0])
	}
}

// rawBlockTile has depth and lda in blocks; from and step are a [fetch].
type rawBlockTile func(rows, depth int, a *block, lda int, panel *byte, c *float32, ldc, from, step int)

func checkedBlocks(tile rawBlockTile) blockTile {
	return func(rows int, a []block, lda int, panel []byte, c []float32, ldc int, next fetch) {
		depth := len(panel) / blockBytes
		_, _, _ = a[(rows-1)*lda+depth-1], panel[blockBytes-1], c[(rows-1)*ldc+blockCols-1]
		tile(rows, depth, &a[0], lda, &panel[0], &c[0], ldc, next.from, next.step)
	}
}

// agrees is a self-test that compares every tile size with the pure Go kernel. No test machine has
// all instruction sets, and wrong vectors would be stored unnoticed.
func (k *blockKernel) agrees() bool {
	const depth, ldc = 3 * blockDepth, blockCols + 3
	b := Bytes{Rows: depth, Cols: blockCols, Scale: 1, Data: make([]byte, depth*blockCols)}
	for i := range b.Data {
		b.Data[i] = byte(i * i / 7)
	}
	a := make([]float32, TileRows*depth)
	for i := range a {
		a[i] = float32(math.Sin(float64(i * i)))
	}
	plain, s := Generic(), &Scratch{}
	m := plain.Prepare(b, depth)
	plain.blocks.roundRows(TileRows, a, &m, s)
	got, want := make([]float32, (TileRows+1)*ldc), make([]float32, (TileRows+1)*ldc)
	for rows := 1; rows <= TileRows; rows++ {
		copy(got, want)
		k.column(rows, s.blocks, len(m.grains), m.panels, got, ldc)
		plain.blocks.column(rows, s.blocks, len(m.grains), m.panels, want, ldc)
		// Products are in the hundreds, and the assembly differs by less than one step per block.
		if !slices.EqualFunc(got, want, func(x, y float32) bool { return math.Abs(float64(x-y)) < 0.5 }) {
			return false
		}
	}
	return true
}
