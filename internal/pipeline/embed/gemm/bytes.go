package gemm

// bytesDepth is the number of panel rows unpacked at a time: 16 KiB, half of the L1 cache.
const bytesDepth = 256

// ScratchSize is the length of the scratch memory of [Kernel.MultiplyAddBytes].
const ScratchSize = bytesDepth * TileCols

// Bytes is a packed int8 matrix: each value is Scale times an int8. The kernel unpacks it on the
// fly, so Data need not be copied.
type Bytes struct {
	Rows, Cols int // Cols is a multiple of TileCols
	Scale      float32
	Data       []byte
}

// MultiplyAddBytes adds a·b to c, like [Kernel.MultiplyAdd]. It takes a single row too,
// if b.Rows is a multiple of 4.
func (k Kernel) MultiplyAddBytes(rows int, a []float32, lda int, b Bytes, c []float32, ldc int, scratch []float32) {
	if rows == 1 {
		for col := 0; col < b.Cols; col += TileCols {
			k.row(a[:b.Rows], b.Data[col*b.Rows:], b.Scale, c[col:])
		}
		return
	}
	for d := 0; d < b.Rows; d += bytesDepth {
		depth := min(bytesDepth, b.Rows-d)
		panel := scratch[:depth*TileCols]
		for col := 0; col < b.Cols; col += TileCols {
			maybeYield(rows, col)
			k.unpack(panel, b.Data[col*b.Rows+d*TileCols:][:len(panel)], b.Scale)
			k.column(rows, depth, a[d:], lda, panel, c[col:], ldc)
		}
	}
}

func genericUnpack(dst []float32, src []byte, scale float32) {
	src = src[:len(dst)]
	for i, v := range src {
		dst[i] = scale * float32(int8(v))
	}
}

func genericRow(a []float32, b []byte, scale float32, c []float32) {
	var sums [TileCols]float32
	for i, x := range a {
		for j, v := range b[i*TileCols:][:TileCols] {
			sums[j] += x * float32(int8(v))
		}
	}
	for j, v := range sums {
		c[j] += scale * v
	}
}
