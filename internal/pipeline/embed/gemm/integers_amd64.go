//go:build amd64 && !noasm

package gemm

func avx2Integers() *integers {
	return &integers{
		panel: func(rows, depth int, a []int16, lda int, b []int16, scales []float32, c []float32, ldc int, next []byte) {
			_, _ = a[(RoundUp(rows, TileRows)-1)*lda+depth-1], b[depth*TileCols-1]
			_, _, _ = scales[rows-1], c[(rows-1)*ldc+TileCols-1], next[depth*TileCols-1]
			intPanelAVX2(rows, depth/4, &a[0], lda, &b[0], &scales[0], &c[0], ldc, &next[0])
		},
		unpack: func(dst []int16, src []byte) {
			_ = src[len(dst)-1]
			intUnpackAVX2(&dst[0], &src[0], len(dst)/(2*TileCols))
		},
		round: func(dst []int16, src []float32) (scale float32) {
			_ = src[len(dst)-1]
			roundAVX2(&dst[0], &src[0], len(dst)/16, &scale)
			return scale
		},
	}
}

// intPanelAVX2 processes 4×fours rows of b.
//
//go:noescape
func intPanelAVX2(rows, fours int, a *int16, lda int, b *int16, scales *float32, c *float32, ldc int, next *byte)

// intUnpackAVX2 makes one row of int16 of each pair of rows of bytes.
//
//go:noescape
func intUnpackAVX2(dst *int16, src *byte, pairs int)

// roundAVX2 quantizes 16×n values.
//
//go:noescape
func roundAVX2(dst *int16, src *float32, n int, scale *float32)
