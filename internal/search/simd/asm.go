//go:build (amd64 || arm64) && !noasm

package simd

//go:noescape
func dotAsm(q *int16, rows *int8, out *int32, stride, n int)

//go:noescape
func butterflyAsm(dst, src, factors *float32, half int)

//go:noescape
func estimateAsm(block, tables *byte, groups int, t *Terms, out *[BlockRows]float32) uint32

//go:noescape
func prefetchAsm(values *int8, n int)
