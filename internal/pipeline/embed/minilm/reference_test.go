package minilm

import (
	"encoding/json"
	"math"
	"os"
	"slices"
	"testing"

	"granary.dev/granary/internal/pipeline/embed/gemm"
	"granary.dev/granary/internal/pipeline/transformer"
	"granary.dev/granary/internal/testkit/testsize"
)

// sample is a text with the output of the published model.
type sample struct {
	Language, Text string
	Tokens         []int32
	Vector         []float32
}

func readSamples(t testing.TB) []sample {
	t.Helper()
	data, err := os.ReadFile("testdata/reference.json")
	if err != nil {
		t.Fatal(err)
	}
	var reference struct{ Texts []sample }
	if err := json.Unmarshal(data, &reference); err != nil {
		t.Fatal(err)
	}
	if len(reference.Texts) < 40 {
		t.Fatalf("%d texts", len(reference.Texts))
	}
	return reference.Texts
}

func openTest(t testing.TB, k gemm.Kernel) *transformer.Model {
	t.Helper()
	model, err := open(weights, k)
	if err != nil {
		t.Fatal(err)
	}
	return model
}

func embedOne(t testing.TB, m *transformer.Model, text string) []float32 {
	t.Helper()
	vectors, err := m.EmbedPassages(t.Context(), []string{text})
	if err != nil {
		t.Fatal(err)
	}
	return vectors[0]
}

func cosine(a, b []float32) float64 {
	var ab, aa, bb float64
	for i := range a {
		ab += float64(a[i]) * float64(b[i])
		aa += float64(a[i]) * float64(a[i])
		bb += float64(b[i]) * float64(b[i])
	}
	return ab / math.Sqrt(aa*bb)
}

func TestTokensEqualThePublishedOnes(t *testing.T) {
	m := openTest(t, gemm.Best())
	for _, s := range readSamples(t) {
		if got, _ := m.Tokens(s.Text); !slices.Equal(got, s.Tokens) {
			t.Errorf("%q\n got %v\nwant %v", s.Text, got, s.Tokens)
		}
	}
}

// The model was trained on English, so accuracy on other languages matters less.
func TestVectorsMatchThePublishedModel(t *testing.T) {
	testsize.Large(t)
	for _, k := range []gemm.Kernel{gemm.Best().Exact(), gemm.Generic().Exact()} {
		m := openTest(t, k)
		samples := readSamples(t)
		if k.Name() == gemm.Generic().Name() {
			samples = samples[:8] // plain Go is slow
		}
		lowest := 1.0
		for _, s := range samples {
			got := embedOne(t, m, s.Text)
			squares := 0.0
			for _, v := range got {
				squares += float64(v) * float64(v)
			}
			if math.Abs(squares-1) > 1e-5 {
				t.Errorf("length² %.7f for %.40q", squares, s.Text)
			}
			near := cosine(got, s.Vector)
			lowest = min(lowest, near)
			if want := map[bool]float64{true: 0.999, false: 0.995}[s.Language == "en"]; near < want {
				t.Errorf("%s: cosine %.6f for %.40q", k.Name(), near, s.Text)
			}
		}
		t.Logf("%s: lowest cosine %.6f", k.Name(), lowest)
	}
}

// Stored vectors may come from the exact kernel or from another CPU type, and must stay comparable.
func TestKernelsAgree(t *testing.T) {
	testsize.Large(t)
	exact := openTest(t, gemm.Best().Exact())
	for _, k := range []gemm.Kernel{gemm.Best(), gemm.Generic()} {
		fast := openTest(t, k)
		samples := readSamples(t)
		if k.Name() == gemm.Generic().Name() {
			samples = samples[:8] // plain Go is slow
		}
		lowest, mean := 1.0, 0.0
		for _, s := range samples {
			near := cosine(embedOne(t, fast, s.Text), embedOne(t, exact, s.Text))
			lowest, mean = min(lowest, near), mean+near/float64(len(samples))
		}
		t.Logf("%s: lowest cosine %.6f, mean %.6f", k.Name(), lowest, mean)
		if !(lowest >= 0.995 && mean >= 0.999) {
			t.Errorf("%s rounds too much", k.Name())
		}
	}
}
