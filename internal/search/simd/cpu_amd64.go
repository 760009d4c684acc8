//go:build !noasm

package simd

import "golang.org/x/sys/cpu"

const instructions = "avx2"

func accelerated() bool { return cpu.X86.HasAVX2 }
