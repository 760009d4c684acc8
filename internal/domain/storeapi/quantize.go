package storeapi

import "math"

const (
	// minQuantizedDims is the dimension from which rounding errors average out.
	minQuantizedDims = 64
	// maxQuantizedPeak is the largest component, relative to the norm, that a vector may have to
	// be quantized. The step size grows with it: at this limit a cosine is off by 0.001 on
	// average, and for most models by 0.0004.
	maxQuantizedPeak = 0.5
)

// Quantize quantizes the window vectors of a chunk: each component becomes an integer multiple of a
// step, the largest being ±127. Stores and indexes hold such a component losslessly in one byte,
// so scores do not depend on how an index was loaded. The norm is preserved. A vector that would
// lose too much precision is left unchanged.
func Quantize(windows [][]float32) [][]float32 {
	if len(windows) == 0 {
		return windows
	}
	out := make([][]float32, len(windows))
	for i, w := range windows {
		out[i] = quantize(w)
	}
	return out
}

func quantize(v []float32) []float32 {
	var peak, squares float64
	for _, x := range v {
		a := math.Abs(float64(x))
		squares += a * a
		if a > peak {
			peak = a
		}
	}
	fit := len(v) >= minQuantizedDims && peak > 0 && !math.IsInf(peak, 0) && peak <= maxQuantizedPeak*math.Sqrt(squares)
	if !fit {
		return v
	}
	out := make([]float32, len(v))
	perStep, stepSquares := math.MaxInt8/peak, 0.0
	for i, x := range v {
		steps := int8(math.RoundToEven(float64(x) * perStep))
		out[i] = float32(steps)
		stepSquares += float64(steps) * float64(steps)
	}
	// Without its last 7 bits, the step times any int8 is exact in a float32.
	step := math.Float32frombits(math.Float32bits(float32(math.Sqrt(squares/stepSquares))) &^ 0x7f)
	for i := range out {
		out[i] *= step
	}
	return out
}
