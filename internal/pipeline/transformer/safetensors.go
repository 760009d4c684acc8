package transformer

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"strings"
)

// maxHeaderBytes is the limit of the safetensors format.
const maxHeaderBytes = 100 << 20

// tensor is an entry of a safetensors header.
type tensor struct {
	Type    string   `json:"dtype"`
	Shape   []int    `json:"shape"`
	Offsets [2]int64 `json:"data_offsets"`
}

// safetensors reads tensors from a file.
type safetensors struct {
	data    *io.SectionReader
	tensors map[string]tensor
}

func openSafetensors(f io.ReaderAt, size int64) (*safetensors, error) {
	var prefix [8]byte
	_, err := f.ReadAt(prefix[:], 0)
	length := binary.LittleEndian.Uint64(prefix[:])
	if err != nil || length > min(maxHeaderBytes, uint64(size-8)) {
		return nil, damaged(WeightsFile, errors.New("it is not a safetensors file"))
	}
	var header map[string]json.RawMessage
	if err := json.NewDecoder(io.NewSectionReader(f, 8, int64(length))).Decode(&header); err != nil {
		return nil, damaged(WeightsFile, err)
	}
	delete(header, "__metadata__")
	start := 8 + int64(length)
	s := &safetensors{data: io.NewSectionReader(f, start, size-start), tensors: make(map[string]tensor)}
	for name, entry := range header {
		var t tensor
		if err := json.Unmarshal(entry, &t); err != nil {
			return nil, damaged(WeightsFile, err)
		}
		if t.Offsets[0] < 0 || t.Offsets[0] > t.Offsets[1] || t.Offsets[1] > s.data.Size() {
			return nil, damaged(WeightsFile, errors.New("it is truncated"))
		}
		s.tensors[canonicalName(name)] = t
	}
	return s, nil
}

// canonicalName removes the prefix that a model with a head gives its encoder, and replaces the
// names that early BERT checkpoints use in norms.
func canonicalName(name string) string {
	for _, prefix := range []string{"bert.", "roberta.", "model."} {
		name = strings.TrimPrefix(name, prefix)
	}
	return strings.NewReplacer("LayerNorm.gamma", "LayerNorm.weight", "LayerNorm.beta", "LayerNorm.bias").Replace(name)
}

// eachRow calls do with each row of a tensor, which must have the given shape and finite values.
// The row is valid only during the call.
func (s *safetensors) eachRow(name string, shape []int, do func(row []float32)) error {
	t, ok := s.tensors[name]
	if !ok {
		return damaged(WeightsFile, fmt.Errorf("it has no tensor %s", name))
	}
	width := map[string]int{"F32": 4, "F16": 2, "BF16": 2}[t.Type]
	if width == 0 {
		return unsupported("the tensor %s has the type %s; Granary reads F32, F16 and BF16", name, t.Type)
	}
	count, cols := elements(shape), shape[len(shape)-1]
	if !slices.Equal(t.Shape, shape) || t.Offsets[1]-t.Offsets[0] != int64(count*width) {
		return damaged(WeightsFile, fmt.Errorf("the tensor %s has the shape %v, but %s implies %v",
			name, t.Shape, ConfigFile, shape))
	}
	const rowsPerRead = 256
	buffer, row := make([]byte, min(count, rowsPerRead*cols)*width), make([]float32, cols)
	for at := t.Offsets[0]; at < t.Offsets[1]; at += int64(len(buffer)) {
		buffer = buffer[:min(int64(len(buffer)), t.Offsets[1]-at)]
		if _, err := s.data.ReadAt(buffer, at); err != nil {
			return damaged(WeightsFile, err)
		}
		for raw := range slices.Chunk(buffer, cols*width) {
			if !decode(row, raw, t.Type) {
				return damaged(WeightsFile, fmt.Errorf("the tensor %s has a value that is not finite", name))
			}
			do(row)
		}
	}
	return nil
}

func elements(shape []int) int {
	count := 1
	for _, n := range shape {
		count *= n
	}
	return count
}

// decode converts numbers to float32, and reports whether all are finite.
func decode(dst []float32, src []byte, dtype string) bool {
	const exponent = 0x7F80_0000
	single, half := dtype == "F32", dtype == "F16"
	for i := range dst {
		var bits uint32
		switch {
		case single:
			bits = binary.LittleEndian.Uint32(src[4*i:])
		case half:
			bits = widenHalf(binary.LittleEndian.Uint16(src[2*i:]))
		default:
			bits = uint32(binary.LittleEndian.Uint16(src[2*i:])) << 16
		}
		if bits&exponent == exponent {
			return false
		}
		dst[i] = math.Float32frombits(bits)
	}
	return true
}

// widenHalf converts the bits of a float16 to those of a float32.
func widenHalf(h uint16) uint32 {
	if h&0x7C00 == 0x7C00 {
		return math.Float32bits(float32(math.Inf(1)))
	}
	// The product corrects the exponent's bias, also of subnormal numbers.
	return math.Float32bits(math.Float32frombits(uint32(h&0x7FFF)<<13)*0x1p112) | uint32(h&0x8000)<<16
}
