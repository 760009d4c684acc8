package codec

import (
	"encoding/binary"
	"math"
)

// stepsFormat is the layout of int8-quantized vectors from storeapi.Quantize. Its header and checksum are those
// of vectorFormat. Each window is its step (the scale, an f32) and an int8 for each dimension.
const stepsFormat = 2

// StepLen is the size of the step that precedes the values of a window.
const StepLen = 4

// PackSteps is like PackVectors, but uses one byte per value if that is lossless. The first release cannot read
// this layout.
func (c *Codec) PackSteps(data [][]float32) ([]byte, error) {
	if len(data) == 0 || len(data) > math.MaxUint16 {
		return c.PackVectors(data)
	}
	dims := len(data[0])
	b := newVectors(stepsFormat, len(data), dims, StepLen+dims)
	for _, w := range data {
		var exact bool
		if b, exact = appendSteps(b, w); !exact || len(w) != dims {
			return c.PackVectors(data)
		}
	}
	return binary.LittleEndian.AppendUint32(b, c.Sum(b)), nil
}

// BareSteps returns the window of a result of PackSteps without head and checksum, for a caller that
// authenticates it. It returns nil unless there is exactly one int8-quantized window.
func BareSteps(packed []byte) []byte {
	if packed[0] != stepsFormat || binary.LittleEndian.Uint16(packed[2:]) != 1 {
		return nil
	}
	return packed[vectorHead : len(packed)-vectorTail]
}

// UnpackBareSteps reverses PackSteps and BareSteps.
func UnpackBareSteps(b []byte) [][]float32 {
	w := make([]float32, len(b)-StepLen)
	readSteps(w, b)
	return [][]float32{w}
}

func appendSteps(b []byte, w []float32) (_ []byte, exact bool) {
	var peak uint32 // without the sign bit, floats sort like their bit patterns
	for _, x := range w {
		peak = max(peak, math.Float32bits(x)&^(1<<31))
	}
	step := math.Float32frombits(peak) / math.MaxInt8
	b = binary.LittleEndian.AppendUint32(b, math.Float32bits(step))
	for _, x := range w {
		steps := int8(x / step)
		if math.Float32bits(float32(steps)*step) != math.Float32bits(x) {
			return nil, false
		}
		b = append(b, byte(steps))
	}
	return b, true
}

func readSteps(w []float32, b []byte) {
	step := math.Float32frombits(binary.LittleEndian.Uint32(b))
	for i := range w {
		w[i] = float32(int8(b[StepLen+i])) * step
	}
}
