//go:build !amd64 || noasm

package attention

import "granary.dev/granary/internal/pipeline/embed/gemm"

type pairSpace struct{}

// AttendRounded is [Space.Attend] on this architecture.
func (s *Space) AttendRounded(kernel gemm.Kernel, qkv, attended []float32, shape Shape) {
	s.Attend(kernel, qkv, attended, shape)
}
