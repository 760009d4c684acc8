//go:build amd64 && !noasm

package gemm

// avx2Rows requires slices of equal length, which the callers in rows.go ensure.
func avx2Rows() rowKernel {
	return rowKernel{
		moments: func(row []float32) (sum, squares float32) { return momentsAVX2(&row[0], len(row)/TileCols) },
		normalise: func(row []float32, mean, factor float32, scale, bias []float32) {
			normaliseAVX2(&row[0], len(row)/TileCols, mean, factor, &scale[0], &bias[0])
		},
		addNormal: func(sum, row []float32, mean, factor float32) {
			addNormalAVX2(&sum[0], &row[0], len(row)/TileCols, mean, factor)
		},
		rectifyAdd: func(row, other []float32) { rectifyAddAVX2(&row[0], &other[0], len(row)/TileCols) },
		gelu:       func(values []float32) { geluAVX2(&values[0], len(values)/8, &geluNumbers[0]) },
		silu:       func(values []float32) { siluAVX2(&values[0], len(values)/8, &expNumbers[0]) },
		multiply:   func(row, other []float32) { multiplyAVX2(&row[0], &other[0], len(row)/TileCols) },
		rotate: func(row, angles []float32) {
			_ = row[len(angles)-1]
			rotateAVX2(&row[0], len(row)/len(angles), &angles[0], len(angles)/TileCols)
		},
		transpose: func(panel, src []float32, stride int) {
			depth := len(panel) / TileCols
			_ = src[(TileCols-1)*stride+depth-1]
			transposeAVX2(&panel[0], &src[0], stride, depth/4)
			transposeAVX2(&panel[8], &src[8*stride], stride, depth/4)
		},
		softmax: func(row []float32) { softmaxAVX2(&row[0], len(row)/8, &expNumbers[0]) },
	}
}

// avx512Rows replaces GELU, which is limited by arithmetic.
func avx512Rows() rowKernel {
	k := avx2Rows()
	k.gelu = func(values []float32) { geluAVX512(&values[0], len(values)/TileCols, &geluNumbers[0]) }
	return k
}

//go:noescape
func geluAVX512(values *float32, n int, numbers *[8]float32)

//go:noescape
func momentsAVX2(row *float32, n int) (sum, squares float32)

//go:noescape
func normaliseAVX2(row *float32, n int, mean, factor float32, scale, bias *float32)

//go:noescape
func addNormalAVX2(sum, row *float32, n int, mean, factor float32)

//go:noescape
func rectifyAddAVX2(row, other *float32, n int)

//go:noescape
func geluAVX2(values *float32, n int, numbers *[8]float32)

//go:noescape
func softmaxAVX2(row *float32, n int, numbers *[8]float32)

//go:noescape
func siluAVX2(values *float32, n int, numbers *[8]float32)

//go:noescape
func multiplyAVX2(row, other *float32, n int)

//go:noescape
func rotateAVX2(row *float32, heads int, angles *float32, n int)

//go:noescape
func transposeAVX2(panel, src *float32, stride, fours int)
