package usemulti

import (
	"encoding/binary"
	"encoding/json"
	"math"
	"os"
	"slices"
	"testing"

	"granary.dev/granary/internal/pipeline/embed/gemm"
	"granary.dev/granary/internal/testkit/testsize"
)

// sample is a text with the output of the published graph.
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
	if len(reference.Texts) < 60 {
		t.Fatalf("%d texts", len(reference.Texts))
	}
	return reference.Texts
}

func openTest(t testing.TB, k gemm.Kernel) (*Tokenizer, *Model) {
	t.Helper()
	tokenizer, model, err := open(weights, k)
	if err != nil {
		t.Fatal(err)
	}
	return tokenizer, model
}

// uncutTable has the published 8-bit embeddings of the samples' tokens.
type uncutTable map[int32][]float32

func (u uncutTable) tokens() int                    { return 128_000 }
func (u uncutTable) row(dst []float32, token int32) { copy(dst, u[token]) }

func readUncut(t testing.TB) uncutTable {
	t.Helper()
	data, err := os.ReadFile("testdata/rows.bin")
	if err != nil {
		t.Fatal(err)
	}
	const head = 12 // id, scale, zero point
	table := uncutTable{}
	for ; len(data) > 0; data = data[head+wordWidth:] {
		scale := math.Float32frombits(binary.LittleEndian.Uint32(data[4:]))
		zero := math.Float32frombits(binary.LittleEndian.Uint32(data[8:]))
		row := make([]float32, wordWidth)
		for i := range row {
			row[i] = (float32(data[head+i]) - zero) * scale
		}
		table[int32(binary.LittleEndian.Uint32(data))] = row
	}
	return table
}

func whole(tokens []int32) Text {
	return Text{Tokens: tokens, Windows: []Window{{0, len(tokens)}}}
}

func embedOne(t testing.TB, m *Model, tokens []int32) []float32 {
	t.Helper()
	text := whole(tokens)
	vectors, err := m.Embed(NewWorkspace(text.Rows()), []Text{text})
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
	tokenizer, _ := openTest(t, gemm.Best())
	for _, s := range readSamples(t) {
		if got := tokenizer.Encode(s.Text); !slices.Equal(got, s.Tokens) {
			t.Errorf("%q\n got %v\nwant %v", s.Text, got, s.Tokens)
		}
	}
}

// With the published token embeddings, the vectors match the published ones. So any difference in the
// shipped model comes from its 4-bit quantization.
func TestVectorsMatchThePublishedModel(t *testing.T) {
	testsize.Large(t)
	for _, k := range []gemm.Kernel{gemm.Best().Exact(), gemm.Generic().Exact()} {
		_, m := openTest(t, k)
		shipped := m.words
		for _, c := range []struct {
			name         string
			words        table
			lowest, mean float64
		}{{"8 bits", readUncut(t), 0.9999, 0.9999}, {"4 bits", shipped, 0.97, 0.99}} {
			m.words = c.words
			lowest, sum := 1.0, 0.0
			samples := readSamples(t)
			if k.Name() == gemm.Generic().Name() {
				samples = samples[:12] // plain Go is slow
			}
			for _, s := range samples {
				got := embedOne(t, m, s.Tokens)
				if length := cosine(got, got); math.Abs(length-1) > 1e-5 {
					t.Errorf("length %.7f for %.40q", length, s.Text)
				}
				near := cosine(got, s.Vector)
				lowest, sum = min(lowest, near), sum+near
				if near < c.lowest {
					t.Errorf("%s, %s: cosine %.6f for %.40q", k.Name(), c.name, near, s.Text)
				}
			}
			mean := sum / float64(len(samples))
			t.Logf("%s, %s: lowest cosine %.6f, mean %.6f", k.Name(), c.name, lowest, mean)
			if mean < c.mean {
				t.Errorf("%s, %s: mean cosine %.6f", k.Name(), c.name, mean)
			}
		}
	}
}

// Stored vectors may come from the exact kernel or from another CPU type, and must stay comparable.
func TestKernelsAgree(t *testing.T) {
	testsize.Large(t)
	_, exact := openTest(t, gemm.Best().Exact())
	for _, k := range []gemm.Kernel{gemm.Best(), gemm.Generic()} {
		_, fast := openTest(t, k)
		samples := readSamples(t)
		if k.Name() == gemm.Generic().Name() {
			samples = samples[:8] // plain Go is slow
		}
		lowest, mean := 1.0, 0.0
		for _, s := range samples {
			near := cosine(embedOne(t, fast, s.Tokens), embedOne(t, exact, s.Tokens))
			lowest, mean = min(lowest, near), mean+near/float64(len(samples))
		}
		t.Logf("%s: lowest cosine %.6f, mean %.6f", k.Name(), lowest, mean)
		if !(lowest >= 0.9995 && mean >= 0.9998) {
			t.Errorf("%s rounds too much", k.Name())
		}
	}
}
