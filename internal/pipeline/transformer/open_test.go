package transformer_test

import (
	"bytes"
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"granary.dev/granary/internal/pipeline/transformer"
	"granary.dev/granary/internal/pipeline/transformer/transformertest"
)

// edit changes a file of a model, or creates it.
func edit(t testing.TB, dir, file string, change func([]byte) []byte) {
	t.Helper()
	path := filepath.Join(dir, file)
	before, _ := os.ReadFile(path)
	after := change(slices.Clone(before))
	if bytes.Equal(before, after) {
		t.Fatalf("%s has not changed", file)
	}
	if err := os.WriteFile(path, after, 0o644); err != nil {
		t.Fatal(err)
	}
}

func replace(old, with string) func([]byte) []byte {
	return func(data []byte) []byte { return bytes.Replace(data, []byte(old), []byte(with), 1) }
}

func halve(data []byte) []byte { return data[:len(data)/2] }

func TestBadModelsGetClearErrors_N4(t *testing.T) {
	const config, tokenizer, weights = transformer.ConfigFile, transformer.TokenizerFile, transformer.WeightsFile
	unsupported, damaged := transformer.ErrUnsupported, transformer.ErrDamaged
	for _, c := range []struct {
		file   string
		change func([]byte) []byte
		want   error
		says   string
	}{
		{config, replace(`"xlm-roberta"`, `"mpnet"`), unsupported, `"mpnet"`},
		{config, replace(`"gelu"`, `"relu"`), unsupported, `"relu"`},
		{config, replace(`{`, `{"position_embedding_type":"alibi",`), unsupported, "alibi"},
		{config, replace(`"hidden_size":64`, `"hidden_size":72`), unsupported, "multiples of 32"},
		{config, replace(`"hidden_size":64`, `"hidden_size":128`), damaged, "has the shape"},
		{config, replace(`"num_attention_heads":2`, `"num_attention_heads":0`), damaged, "size"},
		{config, replace(`"num_hidden_layers":3`, `"num_hidden_layers":4`), damaged, "no tensor encoder.layer.3"},
		{config, halve, damaged, config},
		{"1_Pooling/config.json", replace("mean_tokens", "max_tokens"), unsupported, "max_tokens"},
		{"modules.json", replace("", `[{"type":"sentence_transformers.models.Dense","path":"2_Dense"}]`), unsupported, "Dense"},
		{tokenizer, replace(`"Metaspace"`, `"Digits"`), unsupported, "Digits"},
		{tokenizer, replace(`"byte_fallback":false`, `"byte_fallback":true`), unsupported, "byte_fallback"},
		{tokenizer, replace(`"id":0`, `"id":99999`), damaged, "100000 tokens"},
		{tokenizer, halve, damaged, tokenizer},
		{weights, halve, damaged, "truncated"},
		{weights, func([]byte) []byte { return []byte("version https://git-lfs.github.com/spec/v1") }, damaged, "not a safetensors file"},
		{weights, replace(`"F16"`, `"I16"`), unsupported, "I16"},
		{weights, func(data []byte) []byte { return append(halve(data), bytes.Repeat([]byte{0xFF}, len(data))...) }, damaged, "not finite"},
	} {
		dir, compiled := transformertest.Write(t, "xlm-roberta", transformer.Embedder), t.TempDir()
		edit(t, dir, c.file, c.change)
		if _, err := transformer.Open(
			dir,
			transformer.Options{CompiledDir: compiled},
		); !errors.Is(err, c.want) ||
			!strings.Contains(err.Error(), c.says) {
			t.Errorf("want %v and %q, got %v", c.want, c.says, err)
		}
		if left := must(os.ReadDir(compiled)); len(left) > 0 {
			t.Errorf("%s: left %v", c.says, left)
		}
	}
}

func embedOnce(t *testing.T, dir string, o transformer.Options) []float32 {
	m := must(transformer.Open(dir, o))
	defer m.Close()
	return must(m.EmbedQuery(t.Context(), "the warehouse ships on Monday, and never on Sundays"))
}

func TestAModelIsCompiledOnce_N4(t *testing.T) {
	dir := transformertest.Write(t, "modernbert", transformer.Embedder)
	o := transformer.Options{CompiledDir: t.TempDir(), Fingerprint: must(transformer.Fingerprint(dir))}
	want := embedOnce(t, dir, o)
	compiled := transformer.CompiledFiles(o.CompiledDir, o.Fingerprint)[0]
	for title, get := range map[string]func() []float32{
		"without its source": func() []float32 { return embedOnce(t, "absent", o) },
		"in memory":          func() []float32 { return embedOnce(t, dir, transformer.Options{}) },
		"without a writable folder": func() []float32 {
			return embedOnce(t, dir, transformer.Options{CompiledDir: filepath.Join(compiled, "below-a-file")})
		},
		"after damage to the compiled file": func() []float32 {
			edit(t, "", compiled, func(data []byte) []byte { clear(data[len(data)/2 : len(data)-100]); return data })
			return embedOnce(t, dir, o)
		},
	} {
		if !slices.Equal(get(), want) {
			t.Errorf("%s: another vector", title)
		}
	}
}

// The reference outputs come with the fields of Transformers 5. Most published models have the older ones.
func TestBothFormsOfModernBERTsConfigAgree_N4(t *testing.T) {
	dir := transformertest.Write(t, "modernbert", transformer.Embedder)
	want := embedOnce(t, dir, transformer.Options{})
	edit(t, dir, transformer.ConfigFile, replace(`"layer_types"`, `"unused"`))
	edit(t, dir, transformer.ConfigFile, replace(`"rope_parameters"`, `"local_rope_theta":100,"unused"`))
	if !slices.Equal(embedOnce(t, dir, transformer.Options{}), want) {
		t.Error("another vector")
	}
}

// Knowledge bases store the fingerprint, so it must not change between releases.
func TestTheFingerprintIsStable_I5(t *testing.T) {
	dir := t.TempDir()
	for _, file := range []string{"config.json", "model.safetensors", "README.md"} {
		edit(t, dir, file, replace("", file))
	}
	if got := must(transformer.Fingerprint(dir)); got != "11c7315541e70469" {
		t.Errorf("got %s", got)
	}
}

func TestOneModelServesManyGoroutinesUntilItIsClosed_N4(t *testing.T) {
	m := must(transformer.Open(transformertest.Write(t, "modernbert", transformer.Embedder), transformer.Options{
		CompiledDir: t.TempDir(),
		Parallel:    2,
	}))
	texts := []string{"rest", strings.Repeat("the river freezes in winter ", 20), ""}
	want := must(m.EmbedPassages(t.Context(), texts))
	if _, err := m.Score(t.Context(), "q", texts); !errors.Is(err, transformer.ErrWrongKind) {
		t.Errorf("scoring with an embedder: %v", err)
	}
	canceled, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := m.EmbedQuery(canceled, "q"); !errors.Is(err, context.Canceled) {
		t.Errorf("with a canceled context: %v", err)
	}
	var started, done sync.WaitGroup
	for first := range 4 {
		started.Add(1)
		done.Go(func() {
			for round := 0; ; round++ {
				i := (first + round) % len(texts)
				got, err := m.EmbedPassages(t.Context(), texts[i:i+1])
				if round == len(texts) {
					started.Done()
				}
				if round > len(texts) && errors.Is(err, transformer.ErrClosed) {
					return
				}
				if err != nil || !slices.Equal(got[0], want[i]) {
					t.Errorf("text %d: another vector (%v)", i, err)
				}
			}
		})
	}
	started.Wait()
	if err := errors.Join(m.Close(), m.Close()); err != nil {
		t.Error(err)
	}
	done.Wait()
}

func FuzzText(f *testing.F) {
	var models []*transformer.Model
	for _, architecture := range transformertest.Architectures() {
		models = append(
			models,
			must(
				transformer.Open(
					transformertest.Write(f, architecture, transformer.CrossEncoder),
					transformer.Options{},
				),
			),
		)
	}
	for _, seed := range []string{"", "\xff\xfe", "[MASK]  <mask>", strings.Repeat("a", 20_000), strings.Repeat(" ",
		20_000)} {
		f.Add(seed, "e\u0301 "+seed)
	}
	f.Fuzz(func(t *testing.T, query, passage string) {
		for _, m := range models {
			if _, err := m.Score(t.Context(), query, []string{passage}); err != nil {
				t.Fatal(err)
			}
		}
	})
}

// FuzzFiles overwrites a part of a model's file. The model must then run, or be rejected.
func FuzzFiles(f *testing.F) {
	f.Add(uint8(0), uint8(0), uint16(40), []byte("9"))
	f.Add(uint8(1), uint8(1), uint16(900), []byte("AAAA"))
	f.Add(uint8(2), uint8(2), uint16(0), []byte{0xFF, 0xFF})
	f.Fuzz(func(t *testing.T, architecture, file uint8, at uint16, patch []byte) {
		dir := transformertest.Write(t, transformertest.Architectures()[architecture%3], transformer.Embedder)
		path := filepath.Join(dir, transformer.Files()[file%3])
		data := must(os.ReadFile(path))
		copy(data[int(at)%len(data):], patch)
		os.WriteFile(path, data, 0o644)
		m, err := transformer.Open(dir, transformer.Options{})
		if err == nil {
			_, err = m.EmbedQuery(t.Context(), "The naïve  ﬁle [MASK] <mask> 日本")
		}
		if err != nil && !errors.Is(err, transformer.ErrDamaged) && !errors.Is(err, transformer.ErrUnsupported) {
			t.Fatal(err)
		}
	})
}
