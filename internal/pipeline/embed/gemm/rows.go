package gemm

import "math"

// rowKernel holds the element-wise operations between products. Row lengths are multiples of 16.
type rowKernel struct {
	moments    func(row []float32) (sum, squares float32)
	normalise  func(row []float32, mean, factor float32, scale, bias []float32)
	addNormal  func(sum, row []float32, mean, factor float32)
	rectifyAdd func(row, other []float32)
	gelu       func(values []float32)
	silu       func(values []float32)
	softmax    func(row []float32)
	multiply   func(row, other []float32)
	rotate     func(row, angles []float32)
	transpose  func(panel, src []float32, stride int) // of TileCols rows; nil for none
}

// Moments returns the mean of a row and one over its standard deviation.
func (k Kernel) Moments(row []float32) (mean, factor float32) { return k.moments(row, 1e-12) }

func (k Kernel) moments(row []float32, epsilon float64) (mean, factor float32) {
	sum, squares := k.rows.moments(row)
	inverse := 1 / float32(len(row))
	mean = sum * inverse
	return mean, float32(1 / math.Sqrt(float64(max(squares*inverse-mean*mean, 0))+epsilon))
}

// Normalise applies a layer normalisation to a row.
func (k Kernel) Normalise(row, scale, bias []float32) {
	mean, factor := k.Moments(row)
	k.rows.normalise(row, mean, factor, scale[:len(row)], bias[:len(row)])
}

// LayerNorm is [Kernel.Normalise] with a given epsilon, which is added to the variance.
func (k Kernel) LayerNorm(row, scale, bias []float32, epsilon float64) {
	mean, factor := k.moments(row, epsilon)
	k.rows.normalise(row, mean, factor, scale[:len(row)], bias[:len(row)])
}

// Multiply multiplies a row by another, number by number.
func (k Kernel) Multiply(row, other []float32) { k.rows.multiply(row, other[:len(row)]) }

// Rotate applies rotary position embedding to each attention head in a row. angles is as long as a
// head, and holds cosines and then sines. Number i of a head is paired with number i of its second half.
func (k Kernel) Rotate(row, angles []float32) { k.rows.rotate(row, angles) }

func genericRotate(row, angles []float32) {
	half := len(angles) / 2
	for ; len(row) > 0; row = row[len(angles):] {
		for i, cos := range angles[:half] {
			x, y, sin := row[i], row[half+i], angles[half+i]
			row[i], row[half+i] = x*cos-y*sin, y*cos+x*sin
		}
	}
}

// ScaleAdd multiplies a row by scale and adds bias, number by number.
func (k Kernel) ScaleAdd(row, scale, bias []float32) {
	k.rows.normalise(row, 0, 1, scale[:len(row)], bias[:len(row)])
}

// AddNormal adds (row − mean) · factor to sum.
func (k Kernel) AddNormal(sum, row []float32, mean, factor float32) {
	k.rows.addNormal(sum[:len(row)], row, mean, factor)
}

// Add adds a row to sum.
func (k Kernel) Add(sum, row []float32) { k.rows.addNormal(sum, row[:len(sum)], 0, 1) }

// RectifyAdd applies ReLU to row and then adds other.
func (k Kernel) RectifyAdd(row, other []float32) { k.rows.rectifyAdd(row, other[:len(row)]) }

func genericRows() rowKernel {
	return rowKernel{
		moments: func(row []float32) (sum, squares float32) {
			// Several sums let the processor overlap the additions.
			var a, b, c, d float32
			for i := 0; i+2 <= len(row); i += 2 {
				v, w := row[i], row[i+1]
				a, b, c, d = a+v, b+w, c+v*v, d+w*w
			}
			return a + b, c + d
		},
		normalise: func(row []float32, mean, factor float32, scale, bias []float32) {
			for i, v := range row {
				row[i] = (v-mean)*factor*scale[i] + bias[i]
			}
		},
		addNormal: func(sum, row []float32, mean, factor float32) {
			for i, v := range row {
				sum[i] += (v - mean) * factor
			}
		},
		rectifyAdd: func(row, other []float32) {
			for i, v := range row {
				row[i] = max(v, 0) + other[i]
			}
		},
		multiply: func(row, other []float32) {
			for i, v := range other {
				row[i] *= v
			}
		},
		rotate:  genericRotate,
		gelu:    genericGelu,
		silu:    genericSilu,
		softmax: genericSoftmax,
	}
}
