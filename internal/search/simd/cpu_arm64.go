//go:build !noasm

package simd

const instructions = "neon"

// accelerated returns true: Go requires NEON on arm64.
func accelerated() bool { return true }
