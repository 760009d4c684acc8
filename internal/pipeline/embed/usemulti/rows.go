package usemulti

import "math"

// fill sets the first len(bias) numbers of each row.
func fill(dst []float32, stride, rows int, bias []float32) {
	for r := range rows {
		copy(dst[r*stride:], bias)
	}
}

func rectify(values []float32) {
	for i, v := range values {
		values[i] = max(v, 0)
	}
}

// unitTanh writes tanh(src), scaled to unit length, to dst.
func unitTanh(dst, src []float32) {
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
