package gemm

import "math"

// Relu replaces negative values with 0.
func Relu(values []float32) {
	for i, v := range values {
		values[i] = max(v, 0)
	}
}

// UnitTanh sets dst to the tanh of src, scaled to unit length.
func UnitTanh(dst, src []float32) {
	sum := 0.0
	for i := range dst {
		t := math.Tanh(float64(src[i]))
		dst[i] = float32(t)
		sum += t * t
	}
	inverse := float32(1 / math.Sqrt(max(sum, 1e-12)))
	for i := range dst {
		dst[i] *= inverse
	}
}
