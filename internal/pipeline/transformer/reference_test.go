package transformer_test

import (
	"encoding/json"
	"math"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"granary.dev/granary/internal/pipeline/embed/gemm"
	"granary.dev/granary/internal/pipeline/hub"
	"granary.dev/granary/internal/pipeline/transformer"
	"granary.dev/granary/internal/pipeline/transformer/transformertest"
)

// reference is the output of PyTorch and the tokenizers library for testdata/texts.json: sentences in 27
// languages, and odd texts. tools/transformer/reference.py writes it.
type reference struct {
	Name, Revision string
	Query          string
	Tokens         [][]int32
	Vectors        [][]float32
	QueryVector    []float32 `json:"query_vector"`
	Scores         []float32
}

func readJSON[T any](t testing.TB, path string) (value T) {
	t.Helper()
	data, err := os.ReadFile(path)
	if err == nil {
		err = json.Unmarshal(data, &value)
	}
	if err != nil {
		t.Fatal(err)
	}
	return value
}

func readTexts(t testing.TB) (texts []string) {
	for _, entry := range readJSON[[]struct{ Text string }](t, "testdata/texts.json") {
		texts = append(texts, entry.Text)
	}
	return texts
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func dot(a, b []float32) (sum float64) {
	for i := range a {
		sum += float64(a[i]) * float64(b[i])
	}
	return sum
}

// compare checks tokens, and either cosines or how far logits differ.
func compare(t *testing.T, m *transformer.Model, want reference, minCosine, maxDifference float64) {
	texts := readTexts(t)
	for i, text := range texts {
		if got := must(m.Tokens(text)); !slices.Equal(got, want.Tokens[i]) {
			t.Errorf("tokens of %.60q\n got %v\nwant %v", text, got, want.Tokens[i])
		}
	}
	if m.Info().Kind == transformer.CrossEncoder {
		largest := 0.0
		for i, got := range must(m.Score(t.Context(), want.Query, texts)) {
			difference := math.Abs(float64(got - want.Scores[i]))
			if largest = max(largest, difference); !(difference <= maxDifference) {
				t.Errorf("score of %.40q: got %v, want %v", texts[i], got, want.Scores[i])
			}
		}
		t.Logf("largest difference %.3f, of logits from %.2f to %.2f",
			largest, slices.Min(want.Scores), slices.Max(want.Scores))
		return
	}
	vectors := append(must(m.EmbedPassages(t.Context(), texts)), must(m.EmbedQuery(t.Context(), want.Query)))
	texts, want.Vectors = append(texts, want.Query), append(want.Vectors, want.QueryVector)
	lowest, mean := 1.0, 0.0
	for i, got := range vectors {
		cosine := dot(got, want.Vectors[i]) / math.Sqrt(dot(want.Vectors[i], want.Vectors[i]))
		lowest, mean = min(lowest, cosine), mean+cosine/float64(len(vectors))
		if !(cosine >= minCosine) || math.Abs(dot(got, got)-1) > 1e-5 || len(got) != m.Info().Dims {
			t.Errorf("vector of %.40q: cosine %.5f, squared length %.6f", texts[i], cosine, dot(got, got))
		}
	}
	t.Logf("lowest cosine %.5f, mean %.5f", lowest, mean)
}

// Random weights amplify rounding much more than trained ones do. The kernel that does not round
// its inputs to int8 therefore checks the architecture, within much tighter bounds.
func TestTinyModelsMatchTheReference_N4(t *testing.T) {
	for _, architecture := range transformertest.Architectures() {
		for _, kind := range []transformer.Kind{transformer.Embedder, transformer.CrossEncoder} {
			name := architecture + "-" + string(kind)
			t.Run(name, func(t *testing.T) {
				dir := transformertest.Write(t, architecture, kind)
				options := transformer.Options{
					CompiledDir: t.TempDir(),
				}
				want := readJSON[reference](t, "testdata/tiny/"+name+".json")
				fast := must(transformer.Open(dir, options))
				exact := must(transformer.Open(dir, options.WithKernel(gemm.Best().Exact())))
				defer fast.Close()
				defer exact.Close()
				if info := fast.Info(); info.Kind != kind || info.Architecture != architecture {
					t.Fatalf("got %+v", info)
				}
				compare(t, exact, want, 0.9995, 0.03)
				compare(t, fast, want, 0.97, 0.4)
			})
		}
	}
}

// publishedModels pulls the models that have a reference into the cache that GRANARY_TEST_MODELS names.
func publishedModels(t testing.TB) (models []hub.Model, references []reference) {
	cache := hub.Cache{Dir: os.Getenv("GRANARY_TEST_MODELS")}
	if cache.Dir == "" {
		t.Skip("this downloads 1 GB of models: run make test-models")
	}
	for _, path := range must(filepath.Glob("testdata/published/*.json")) {
		want := readJSON[reference](t, path)
		m, err := cache.Find(want.Name)
		if err != nil || m.Revision != want.Revision {
			m = must(cache.Pull(t.Context(), want.Name, hub.PullOptions{
				Endpoint: os.Getenv("HF_ENDPOINT"),
				Revision: want.Revision,
			}))
		}
		models, references = append(models, m), append(references, want)
	}
	return models, references
}

func TestPublishedModelsMatchTheReference_N4(t *testing.T) {
	models, references := publishedModels(t)
	for i, model := range models {
		t.Run(model.Name, func(t *testing.T) {
			m := must(model.Open(1))
			defer m.Close()
			compare(t, m, references[i], 0.99, 0.5)
		})
	}
}
