package journal

import "math"

const (
	// roundedDims is from how many dimensions the errors of rounding even each other out.
	roundedDims = 64
	// roundedPeak is the largest value of a vector that is rounded, as a part of its length. The
	// step grows with it: here a cosine is off by 0.001 on average, for most models by 0.0004.
	roundedPeak = 0.5
)

// Rounded gives the windows of a chunk as Granary keeps them: each value is a whole number of
// steps, the largest one ±127. Stores and indexes keep such a value in one byte without loss, so
// that a search scores alike wherever its index came from. A vector keeps its length. One that
// would suffer stays as it is.
func Rounded(windows [][]float32) [][]float32 {
	if len(windows) == 0 {
		return windows
	}
	out := make([][]float32, len(windows))
	for i, w := range windows {
		out[i] = rounded(w)
	}
	return out
}

func rounded(v []float32) []float32 {
	var peak, squares float64
	for _, x := range v {
		a := math.Abs(float64(x))
		if squares += a * a; a > peak {
			peak = a
		}
	}
	fit := len(v) >= roundedDims && peak > 0 && !math.IsInf(peak, 0) && peak <= roundedPeak*math.Sqrt(squares)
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
