//go:build !(amd64 || arm64) || noasm

package gemm

// Best returns the fastest kernel of this machine.
func Best() Kernel { return Generic() }
