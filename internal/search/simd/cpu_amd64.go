//go:build !noasm

package simd

import "golang.org/x/sys/cpu"

const instructions = "avx2"

func accelerated() bool { return cpu.X86.HasAVX2 }

const hasBM25Asm = true

//go:noescape
func addBM25Asm(scores *float32, maxima *uint32, frequencies *uint8, lengths *uint16, blocks int, t *BM25)
