//go:build arm64 && !noasm

package gemm

import "golang.org/x/sys/cpu"

// Best returns the fastest kernel of this machine. Every arm64 has NEON, and most have its dot
// products of bytes.
func Best() Kernel {
	k := Kernel{
		name:   "neon",
		tile:   checked(TileRows, tileNEON),
		unpack: checkedUnpack(unpackNEON),
		row:    checkedRow(rowNEON),
		rows:   genericRows(),
	}
	k.rows.gelu = func(values []float32) { geluNEON(&values[0], len(values)/4, &geluNumbers[0]) }
	if dots := (&blockKernel{round: genericRound, tile: checkedBlocks(blockTileNEON)}); cpu.ARM64.HasASIMDDP &&
		dots.agrees() {
		k.blocks = dots
	}
	return k
}

//go:noescape
func tileNEON(depth int, a *float32, lda int, b *float32, c *float32, ldc int)

//go:noescape
func unpackNEON(dst *float32, src *byte, n int, scale float32)

//go:noescape
func rowNEON(fours int, a *float32, b *byte, scale float32, c *float32)

//go:noescape
func geluNEON(values *float32, fours int, numbers *[8]float32)

//go:noescape
func blockTileNEON(rows, depth int, a *block, lda int, panel *byte, c *float32, ldc, from, step int)
