package embed

import (
	"bytes"
	"encoding/json"
	"strconv"
)

// jsonVector is a vector in a service response. Decoding a query's vector by reflection would cost
// more than the search itself.
type jsonVector []float32

// UnmarshalJSON implements json.Unmarshaler, so data is valid JSON. Anything but a plain list of
// numbers falls back to encoding/json.
func (n *jsonVector) UnmarshalJSON(data []byte) error {
	if data[0] != '[' {
		return json.Unmarshal(data, (*[]float32)(n))
	}
	out, start := make(jsonVector, 0, min(bytes.Count(data, []byte{','})+1, maxDims)), 1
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
