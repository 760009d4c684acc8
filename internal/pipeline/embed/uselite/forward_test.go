package uselite

import (
	"encoding/binary"
	"errors"
	"math"
	"os"
	"slices"
	"strings"
	"testing"

	"granary.dev/granary/internal/pipeline/embed/gemm"
	"granary.dev/granary/internal/testkit/testsize"
)

// newTestModel returns the built-in model with the given kernel.
func newTestModel(t testing.TB, k gemm.Kernel) *Model {
	t.Helper()
	w, err := Builtin()
	if err != nil {
		t.Fatal(err)
	}
	return newModel(w, k)
}

func bestModel(t testing.TB) *Model {
	return newTestModel(t, gemm.Best())
}

// kernels are the kernels that this machine can run.
func kernels() []gemm.Kernel { return []gemm.Kernel{gemm.Generic(), gemm.Best()} }

func cut(ids []int) []int { return ids[:min(len(ids), MaxTokens)] }

func embedOne(t testing.TB, m *Model, text string) []float32 {
	t.Helper()
	vectors, err := m.Forward(NewWorkspace(BatchTokens), [][]int{cut(testTokenizer(t).Encode(text))})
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

func TestVectorsMatchThePublishedModel(t *testing.T) {
	for _, k := range kernels() {
		m := newTestModel(t, k)
		for _, s := range readSamples(t, "testdata/reference.json") {
			got := embedOne(t, m, s.Text)
			if c := cosine(got, s.Embedding); c < 0.999 {
				t.Errorf("%s: cosine %.6f for %.40q", k.Name(), c, s.Text)
			}
			if norm := cosineNorm(got); math.Abs(norm-1) > 1e-5 {
				t.Errorf("%s: length %.7f for %.40q", k.Name(), norm, s.Text)
			}
		}
	}
}

func cosineNorm(v []float32) float64 {
	sum := 0.0
	for _, x := range v {
		sum += float64(x) * float64(x)
	}
	return math.Sqrt(sum)
}

// testdata/f32.bin is what the float32 weights give for the lines of texts.txt;
// the converter that NOTICE names made it.
func TestQuantisedModelStaysCloseToFloat32(t *testing.T) {
	testsize.Long(t)
	texts, err := os.ReadFile("testdata/texts.txt")
	if err != nil {
		t.Fatal(err)
	}
	data, err := os.ReadFile("testdata/f32.bin")
	if err != nil {
		t.Fatal(err)
	}
	m := bestModel(t)
	lowest, count, full, half := 1.0, 0, 0, 0
	for line := range strings.Lines(string(texts)) {
		text := strings.TrimSuffix(line, "\n")
		want := make([]float32, Dims)
		for i := range want {
			want[i] = math.Float32frombits(binary.LittleEndian.Uint32(data[4*(count*Dims+i):]))
		}
		count++
		ids := testTokenizer(t).Encode(text)
		if len(ids) >= MaxTokens {
			full++
		} else if len(ids) >= MaxTokens/2 {
			half++
		}
		c := cosine(embedOne(t, m, text), want)
		lowest = min(lowest, c)
		if c < 0.999 {
			t.Errorf("cosine %.6f for %.60q", c, text)
		}
	}
	if len(data) != 4*Dims*count || count < 40 || full < 4 || half < 4 {
		t.Errorf("test data: %d texts (%d full, %d half), %d bytes", count, full, half, len(data))
	}
	t.Logf("lowest cosine to float32 of %d texts: %.6f", count, lowest)
}

func TestModelsAgreeAcrossKernels(t *testing.T) {
	a, b := bestModel(t), newTestModel(t, gemm.Generic())
	for i, s := range readSamples(t, "testdata/tokens.json") {
		if i%testsize.Of(4, 32) != 0 || len(s.Tokens) == 0 { // plain Go is slow
			continue
		}
		if c := cosine(embedOne(t, a, s.Text), embedOne(t, b, s.Text)); c < 0.99999 {
			t.Errorf("cosine %.7f between kernels for %q", c, s.Text)
		}
	}
}

func TestVectorDoesNotDependOnItsBatch(t *testing.T) {
	m := bestModel(t)
	ws := NewWorkspace(BatchTokens)
	var batch [][]int
	total := 0
	for _, s := range readSamples(t, "testdata/tokens.json") {
		ids := cut(s.Tokens)
		if len(ids) == 0 {
			continue
		}
		if total+len(ids) > BatchTokens {
			compareBatch(t, m, ws, batch)
			batch, total = nil, 0
		}
		batch, total = append(batch, ids), total+len(ids)
	}
	compareBatch(t, m, ws, batch)
}

func compareBatch(t *testing.T, m *Model, ws *Workspace, batch [][]int) {
	t.Helper()
	together, err := m.Forward(ws, batch)
	if err != nil {
		t.Fatal(err)
	}
	alone := NewWorkspace(BatchTokens)
	for i, ids := range batch {
		single, err := m.Forward(alone, [][]int{ids})
		if err != nil {
			t.Fatal(err)
		}
		if c := cosine(single[0], together[i]); c < 0.99999 {
			t.Errorf("text %d of %d: cosine %.7f", i, len(batch), c)
		}
	}
}

func TestForwardRefusesBadBatches(t *testing.T) {
	m := bestModel(t)
	long := make([]int, MaxTokens)
	for name, batch := range map[string][][]int{
		"empty text":  {{}},
		"too long":    {make([]int, MaxTokens+1)},
		"bad id":      {{m.embedding.Rows}},
		"negative id": {{-1}},
		"too much":    {long, long, long, long},
	} {
		if _, err := m.Forward(NewWorkspace(BatchTokens), batch); err == nil {
			t.Errorf("%s: accepted", name)
		}
	}
	if out, err := m.Forward(NewWorkspace(BatchTokens), nil); err != nil || out != nil {
		t.Errorf("no texts: %v, %v", out, err)
	}
}

func TestDamagedBlobIsRefused(t *testing.T) {
	flipped := slices.Clone(builtinBlob)
	flipped[len(flipped)/2] ^= 1
	for name, blob := range map[string][]byte{
		"empty":   nil,
		"magic":   []byte("GRUSEL99xxxxxxxx"),
		"short":   builtinBlob[:len(builtinBlob)-1],
		"flipped": flipped,
	} {
		if _, err := DecodeBlob(blob); !errors.Is(err, ErrBlob) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func BenchmarkLoad(b *testing.B) {
	for b.Loop() {
		w, err := Builtin()
		if err != nil {
			b.Fatal(err)
		}
		NewModel(w)
	}
}
