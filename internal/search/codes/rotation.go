package codes

import (
	"math"
	"math/bits"
	"math/rand/v2"

	"granary.dev/granary/internal/search/simd"
)

// rotation spreads each value of a vector over all dimensions, so that all signs carry about the
// same information. It is a butterfly network with random signs. Unlike a Hadamard transform, it
// does not need a power of two.
//
// Stored codes depend on every detail of the rotation.
type rotation struct {
	factors  []float32 // ±√½; each stage begins stageShift further on
	stages   int
	in, next []float32
}

const stageShift = 8

func newRotation(width int) *rotation {
	// After log₂(width) stages each value has reached all others. The extra stages even them out.
	r := &rotation{stages: bits.Len(uint(width)) + 4, in: make([]float32, width), next: make([]float32, width)}
	r.factors = make([]float32, width+r.stages*stageShift)
	signs := rand.NewPCG(1, uint64(width))
	for i := range r.factors {
		r.factors[i] = float32(1-2*int(signs.Uint64()>>63)) * (math.Sqrt2 / 2)
	}
	return r
}

// rotate returns scale × values, rotated. The result is valid until r is used again.
func rotate[T int8 | int16](r *rotation, values []T, scale float32) []float32 {
	in, next := r.in[:len(values)], r.next
	for i, v := range values {
		in[i] = float32(v) * scale
	}
	for stage := range r.stages {
		simd.Butterfly(next, in, r.factors[stage*stageShift:])
		in, next = next, in
	}
	return in
}

func abs(f float32) float32 { return math.Float32frombits(math.Float32bits(f) &^ signBit) }

func sqrt(f float32) float32 { return float32(math.Sqrt(float64(f))) }

const signBit = 1 << 31
