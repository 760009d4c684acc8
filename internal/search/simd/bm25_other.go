//go:build !amd64 || noasm

package simd

const hasBM25Asm = false

func addBM25Asm(_ *float32, _ *uint32, _ *uint8, _ *uint16, _ int, _ *BM25) {}
