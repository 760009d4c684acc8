package embed

import (
	"encoding/json"
	"fmt"
	"math"
	"slices"
	"strconv"
)

// jsonVectors holds the vectors of a service response. encoding/json would read their digits
// three times, which for a query's vector can cost as much as searching the index.
type jsonVectors [][]float32

// vectorRef stands in for a vector. Its only element is a position in [jsonVectors], counted from 1.
type vectorRef []int

// unmarshalVectors parses each list of numbers and each Base64 embedding in data, and decodes the rest into
// response. There, both have the type [vectorRef].
func unmarshalVectors(data []byte, response any) (vectors jsonVectors, err error) {
	var rest []byte
	copied := 0
	extract := func(vector []float32, from, to int) {
		vectors = append(vectors, vector)
		rest = append(rest, data[copied:from]...)
		rest = fmt.Appendf(rest, "[%d]", len(vectors))
		copied = to
	}

	numbers := make([]float32, 0, min(len(data)/2, maxDims))
	inString := false
	for at := 0; at < len(data); at++ {
		switch c := data[at]; {
		case c == '\\':
			at++

		case c == '"' && !inString:
			if vector, from, to := parseBase64Member(data, at); vector != nil {
				extract(vector, from, to)
				at = to - 1
			} else {
				inString = true
			}

		case c == '"':
			inString = false

		case c == '[' && !inString:
			var end int
			if numbers, end = appendNumbers(numbers[:0], data, at+1); end > 0 {
				extract(slices.Clone(numbers), at, end+1)
				at = end
			}
		}
	}
	return vectors, json.Unmarshal(append(rest, data[copied:]...), response)
}

// resolve returns the vectors of refs, with nil where the response has none.
func (v jsonVectors) resolve(refs []vectorRef) [][]float32 {
	out := make([][]float32, len(refs))
	for i, ref := range refs {
		if len(ref) == 1 && ref[0] >= 1 && ref[0] <= len(v) {
			out[i] = v[ref[0]-1]
		}
	}
	return out
}

// appendNumbers appends the items of the list that continues at data[at], and returns the position of its
// closing bracket. That is 0 unless there are items and all are numbers.
func appendNumbers(numbers []float32, data []byte, at int) (_ []float32, end int) {
	for ; ; at++ {
		at = skipSpace(data, at)
		x, size := parseNumber(data[at:])
		at = skipSpace(data, at+size)
		if size == 0 || at == len(data) || data[at] != ',' && data[at] != ']' {
			return numbers, 0
		}
		if numbers = append(numbers, x); data[at] == ']' {
			return numbers, at
		}
	}
}

func skipSpace(data []byte, at int) int {
	for at < len(data) && data[at] <= ' ' {
		at++
	}
	return at
}

// parseNumber parses the number at the start of data, and returns its size in bytes, or 0. The result is exact
// for a printed float32, and otherwise off by at most its last bit.
func parseNumber(data []byte) (x float32, size int) {
	const maxBytes = 22 // so that the power of ten is exact
	if len(data) == 0 {
		return 0, 0
	}
	sign := 0
	if data[0] == '-' {
		sign = 1
	}
	value, point := appendDigits(0, data, sign)
	size = point
	if size < len(data) && data[size] == '.' {
		value, size = appendDigits(value, data, point+1)
	}
	switch {
	case point == sign:
		return 0, 0
	case size > maxBytes || value == math.MaxUint64 || size < len(data) && data[size]|0x20 == 'e':
		return parseUnusualNumber(data)
	}
	return float32(float64(1-2*sign) * float64(value) / math.Pow10(max(0, size-point-1))), size
}

// appendDigits appends the digits at data[at] to value, and returns where they end. An overflow gives [math.MaxUint64].
func appendDigits(value uint64, data []byte, at int) (_ uint64, end int) {
	for ; at < len(data) && data[at]-'0' < 10; at++ {
		if value >= math.MaxUint64/10 {
			return math.MaxUint64, at
		}
		value = value*10 + uint64(data[at]-'0')
	}
	return value, at
}

// parseUnusualNumber is [parseNumber] for a number with an exponent or with many digits.
func parseUnusualNumber(data []byte) (x float32, size int) {
	size = slices.IndexFunc(data, func(c byte) bool {
		return c-'0' >= 10 && c|0x20 != 'e' && c != '.' && c != '-' && c != '+'
	})
	parsed, err := strconv.ParseFloat(string(data[:max(0, size)]), 32)
	if err != nil {
		return 0, 0
	}
	return float32(parsed), size
}
