package embed

import (
	"bytes"
	"encoding/base64"
	"encoding/binary"
	"encoding/json"
	"math"
)

// base64Key is the key of a vector in OpenAI's response format.
const base64Key = `"embedding"`

// parseBase64Member parses the object member that begins at data[at], if it is an embedding in Base64. Its
// value, with the quotes, is data[from:to]. For anything else, the vector is nil.
func parseBase64Member(data []byte, at int) (vector []float32, from, to int) {
	if !bytes.HasPrefix(data[at:], []byte(base64Key)) {
		return nil, 0, 0
	}
	colon := skipSpace(data, at+len(base64Key))
	from = skipSpace(data, colon+1)
	if from >= len(data) || data[colon] != ':' || data[from] != '"' {
		return nil, 0, 0
	}

	length := bytes.IndexByte(data[from+1:], '"')
	if length < 0 {
		return nil, 0, 0
	}
	to = from + length + 2
	return decodeBase64Vector(data[from:to]), from, to
}

// decodeBase64Vector decodes a JSON string of little-endian float32 values. It returns nil for any other string.
func decodeBase64Vector(quoted []byte) []float32 {
	const floatBytes = 4

	raw, err := base64.StdEncoding.AppendDecode(nil, quoted[1:len(quoted)-1])
	if err != nil {
		// Some JSON encoders escape "/" or "+".
		err = json.Unmarshal(quoted, &raw)
	}
	if err != nil || len(raw) == 0 || len(raw)%floatBytes != 0 {
		return nil
	}

	vector := make([]float32, len(raw)/floatBytes)
	for i := range vector {
		vector[i] = math.Float32frombits(binary.LittleEndian.Uint32(raw[i*floatBytes:]))
	}
	return vector
}
