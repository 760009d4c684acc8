package gemm

import "math"

// broadcast repeats each number across an AVX2 register, so that assembly can use it as a memory
// operand. The Go and assembly versions of a function thus share one list.
func broadcast(numbers ...float32) [][TileCols / 2]float32 {
	out := make([][TileCols / 2]float32, len(numbers))
	for i, v := range numbers {
		for j := range out[i] {
			out[i][j] = v
		}
	}
	return out
}

// geluEnd is the |x| beyond which the normal CDF is taken as 0 or 1. In between, the CDF is ½ +
// x·p(u), where u = x²·geluSquare − 1 lies in [−1, 1]. The coefficients of p, highest power first,
// keep the error of x·CDF(x) below 5e-6 (Remez algorithm).
const (
	geluEnd    = 4.8
	geluSquare = 2 / (geluEnd * geluEnd)
)

var geluNumbers = broadcast(
	0.00144375676, -0.00419462705, 0.00539230322, -0.00744335959, 0.0138641335, -0.0221875478,
	0.0307208113, -0.0405659229, 0.0529040992, -0.0729797632, 0.147212788,
	0.5, -1, geluSquare, -geluEnd, geluEnd)

// Gelu applies GELU, x·CDF(x), in place. len(values) must be a multiple of 16.
func (k Kernel) Gelu(values []float32) { k.rows.gelu(values) }

func genericGelu(values []float32) {
	p := geluNumbers[:11]
	for i, x := range values {
		t := min(max(x, -geluEnd), geluEnd)
		u := t*t*geluSquare - 1
		sum := p[0][0]
		for j := 1; j < len(p); j++ {
			sum = sum*u + p[j][0]
		}
		values[i] = x * (t*sum + 0.5)
	}
}

// Constants of exp: ln 2 in two parts, so that x − n·ln 2 loses no precision, and the Taylor
// series. Inputs are clamped to expMin, whose result is negligible.
const (
	log2e  = 1.44269504088896341
	ln2Hi  = 0.693359375
	ln2Lo  = -2.12194440054690583e-4
	expMin = -80
)

var expNumbers = broadcast(1.0/5040, 1.0/720, 1.0/120, 1.0/24, 1.0/6, 0.5, 1, 1, expMin, log2e, ln2Hi, ln2Lo)

// Silu applies SiLU, x/(1 + e^−x), in place. len(values) must be a multiple of 16.
func (k Kernel) Silu(values []float32) { k.rows.silu(values) }

func genericSilu(values []float32) {
	for i, x := range values {
		e := expNegative(min(x, -x))
		if x < 0 {
			x *= e
		}
		values[i] = x / (1 + e)
	}
}

// Softmax replaces the first n values of a row with their softmax. The padding up to a multiple of
// 16 becomes negligible.
func (k Kernel) Softmax(row []float32, n int) {
	for i := n; i < len(row); i++ {
		row[i] = -math.MaxFloat32
	}
	k.rows.softmax(row)
}

func genericSoftmax(row []float32) {
	top := row[0]
	for _, v := range row {
		top = max(top, v)
	}
	var total float32
	for i, v := range row {
		e := expNegative(v - top)
		row[i] = e
		total += e
	}
	inverse := 1 / total
	for i := range row {
		row[i] *= inverse
	}
}

// expNegative computes e^x for x ≤ 0 with a relative error below 3e-7: powers of two
// by the exponent bits, the rest by the Taylor series to the seventh power.
func expNegative(x float32) float32 {
	x = max(x, expMin)
	n := int32(x*log2e - 0.5) // rounds to nearest, for x ≤ 0
	f := float32(n)
	r := x - f*ln2Hi - f*ln2Lo
	p := expNumbers[0][0]
	for _, c := range expNumbers[1:8] {
		p = p*r + c[0]
	}
	return p * math.Float32frombits(uint32(n+127)<<23)
}
