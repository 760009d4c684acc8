// Package transformertest writes tiny models with pseudo-random weights, for tests. Their vectors
// have 64 dimensions and mean nothing. tools/transformer/reference.py generates their descriptions.
package transformertest

import (
	"embed"
	"encoding/binary"
	"encoding/json"
	"hash/crc32"
	"io/fs"
	"maps"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"granary.dev/granary/internal/pipeline/transformer"
)

//go:embed models
var models embed.FS

// Architectures lists the architectures that [Write] accepts.
func Architectures() []string { return []string{"bert", "xlm-roberta", "modernbert"} }

// Write writes a model into a new temporary folder, as the hub publishes it, and returns the folder.
func Write(t testing.TB, architecture string, kind transformer.Kind) string {
	t.Helper()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	dir := filepath.Join(t.TempDir(), "tiny-"+architecture)
	source, err := fs.Sub(models, "models/"+architecture+"/"+string(kind))
	check(err)
	check(os.CopyFS(dir, source))
	tokenizer, err := models.ReadFile("models/" + architecture + "/" + transformer.TokenizerFile)
	check(err)
	check(os.WriteFile(filepath.Join(dir, transformer.TokenizerFile), tokenizer, 0o644))
	listed, err := fs.ReadFile(source, "shapes.json")
	check(err)
	var shapes map[string][]int
	check(json.Unmarshal(listed, &shapes))
	// Each architecture has another number type. All three represent the weights exactly.
	weights, err := safetensors(
		shapes,
		map[string]string{"bert": "F32", "xlm-roberta": "F16", "modernbert": "BF16"}[architecture],
	)
	check(err)
	check(os.WriteFile(filepath.Join(dir, transformer.WeightsFile), weights, 0o644))
	return dir
}

func safetensors(shapes map[string][]int, dtype string) ([]byte, error) {
	header, data := map[string]any{"__metadata__": map[string]string{"format": "pt"}}, []byte(nil)
	for _, name := range slices.Sorted(maps.Keys(shapes)) {
		start, count := len(data), 1
		for _, n := range shapes[name] {
			count *= n
		}
		for _, v := range values(name, count) {
			switch bits := math.Float32bits(v); dtype {
			case "F32":
				data = binary.LittleEndian.AppendUint32(data, bits)
			case "BF16":
				data = binary.LittleEndian.AppendUint16(data, uint16(bits>>16))
			default:
				data = binary.LittleEndian.AppendUint16(
					data,
					uint16(bits>>16&0x8000|math.Float32bits(v*0x1p-112)>>13&0x7FFF),
				)
			}
		}
		header[name] = map[string]any{"dtype": dtype, "shape": shapes[name], "data_offsets": []int{start, len(data)}}
	}
	encoded, err := json.Marshal(header)
	return slices.Concat(binary.LittleEndian.AppendUint64(nil, uint64(len(encoded))), encoded, data), err
}

// values returns a tensor's numbers: within ¼ of 1 for the scale of a norm, otherwise of 0.
func values(name string, count int) []float32 {
	seed, out := crc32.ChecksumIEEE([]byte(name)), make([]float32, count)
	isScale := strings.HasSuffix(strings.ToLower(name), "norm.weight")
	for i := range out {
		x := seed + uint32(i)
		for range 2 {
			x = (x ^ x>>16) * 0x45D9F3B
		}
		if out[i] = (float32(x>>24) - 128) / 512; isScale {
			out[i] = 1 + float32(math.Floor(float64(out[i])*128))/128
		}
	}
	return out
}
