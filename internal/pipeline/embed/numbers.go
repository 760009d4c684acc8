package embed

import (
	"bytes"
	"encoding/json"
	"strconv"
)

// numbers is a vector in the answer of a service. Read by reflection, a question's would cost
// more than the search by it.
type numbers []float32

// UnmarshalJSON implements json.Unmarshaler, and so gets valid JSON only. What is not plainly
// a list of numbers is left to the library.
func (n *numbers) UnmarshalJSON(data []byte) error {
	if data[0] != '[' {
		return json.Unmarshal(data, (*[]float32)(n))
	}
	out, start := make(numbers, 0, min(bytes.Count(data, []byte{','})+1, maxDims)), 1
	for i, c := range data {
		if c != ',' && c != ']' {
			continue
		}
		x, err := strconv.ParseFloat(string(bytes.TrimSpace(data[start:i])), 32)
		if err != nil {
			return json.Unmarshal(data, (*[]float32)(n))
		}
		out, start = append(out, float32(x)), i+1
	}
	*n = out
	return nil
}
