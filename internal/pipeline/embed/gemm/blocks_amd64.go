//go:build amd64 && !noasm

package gemm

import "golang.org/x/sys/cpu"

// bestBlocks returns the fastest int8 kernel. It requires AVX2.
func bestBlocks() *blockKernel {
	if cpu.X86.HasAVX512F && cpu.X86.HasAVX512BW {
		if wide := assemblyBlocks(blockTileAVX512); wide.agrees() {
			return wide
		}
	}
	return assemblyBlocks(blockTileAVX2)
}

func assemblyBlocks(tile rawBlockTile) *blockKernel {
	return &blockKernel{
		round: func(dst []block, src, grains []float32, unit float32) {
			_, _ = src[len(dst)*blockDepth-1], grains[len(dst)-1]
			roundBlocksAVX2(&dst[0], &src[0], &grains[0], len(dst), unit, 1.0/mostPair, leastScale)
		},
		tile: checkedBlocks(tile),
	}
}

//go:noescape
func blockTileAVX2(rows, depth int, a *block, lda int, panel *byte, c *float32, ldc, from, step int)

//go:noescape
func blockTileAVX512(rows, depth int, a *block, lda int, panel *byte, c *float32, ldc, from, step int)

//go:noescape
func roundBlocksAVX2(dst *block, src, grains *float32, n int, unit, perPair, least float32)
