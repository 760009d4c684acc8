//go:build !noasm

package simd

const instructions = "neon"

// accelerated is true: Go runs on no arm64 without NEON.
func accelerated() bool { return true }
