//go:build (!amd64 && !arm64) || noasm

package simd

const instructions = "go"

func accelerated() bool { return false }

// These stubs only satisfy the compiler. They are not called, because accelerated is false.

func dotAsm(_ *int16, _ *int8, _ *int32, _, _ int) {}

func butterflyAsm(_, _, _ *float32, _ int) {}

func estimateAsm(_, _ *byte, _ int, _ *Terms, _ *[BlockRows]float32) uint32 { return 0 }

func prefetchAsm(_ *int8, _ int) {}
