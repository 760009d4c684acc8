package embed

import (
	"context"
	"errors"
	"math"
	"slices"
	"strings"
	"sync"
	"testing"

	"go.uber.org/goleak"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/testkit/testsize"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// embedder is the interface that a consumer would declare.
type embedder interface {
	Model() string
	Passages(ctx context.Context, in []Input) ([]pipeline.Embedding, error)
	Query(ctx context.Context, in Input) ([]pipeline.QueryVector, error)
}

var (
	_ embedder = (*Builtin)(nil)
	_ embedder = (*Remote)(nil)
)

// builtins are both built-in embedders.
func builtins() map[string]*Builtin {
	return map[string]*Builtin{"multilingual": NewBuiltin(0), "former": NewLegacy(0)}
}

func checkUnit(t *testing.T, v []float32) {
	t.Helper()
	if len(v) != ngramDims || math.Abs(dot(v, v)-1) > 1e-5 {
		t.Errorf("%d dimensions, squared length %v", len(v), dot(v, v))
	}
}

func TestPassagesGoToTheSpaceOfTheirLanguage_N1(t *testing.T) {
	testsize.Large(t)
	model, ngrams := pipeline.SpaceModel, pipeline.SpaceNGrams
	for _, c := range []struct {
		in                   Input
		multilingual, former pipeline.Space
	}{
		{Input{Text: "The moon shines.", Language: "en"}, model, model},
		{Input{Text: "The moon shines.", Language: ""}, model, model},
		{Input{Text: "12:30 – 14:00 !!!", Language: ""}, model, model},
		{Input{Text: "Der Mond scheint.", Language: "de"}, model, ngrams},
		{Input{Text: "Луна светит.", Language: ""}, model, ngrams},
		{Input{Text: "月亮很亮。", Language: ""}, model, ngrams},
		{Input{Text: "月", Language: "zh-TW"}, model, ngrams},
		{Input{Text: "Månen lyser.", Language: "sv"}, ngrams, ngrams},
		{Input{Text: "चाँद चमकता है।", Language: ""}, ngrams, ngrams},
		{Input{Text: "!!!", Language: "cs"}, ngrams, ngrams},
		{Input{Text: "\u200b", Language: "cs"}, ngrams, ngrams},
		{Input{Text: "\xff\xfe", Language: "en"}, model, model},
		{Input{Text: "\xff\xfe", Language: "cs"}, ngrams, ngrams},
	} {
		for name, b := range builtins() {
			want := map[string]pipeline.Space{"multilingual": c.multilingual, "former": c.former}[name]
			got, err := b.Passages(t.Context(), []Input{c.in})
			if err != nil || got[0].Space != want || len(got[0].Vectors) != 1 {
				t.Fatalf("%s, %+v: %+v, %v", name, c.in, got, err)
			}
			checkUnit(t, got[0].Vectors[0])
		}
	}
}

func TestQueriesGoToEverySpaceThatMayAnswer(t *testing.T) {
	testsize.Large(t)
	for name, b := range builtins() {
		for text, spaces := range map[string]int{
			"how do I log in": 2,
			"怎么登录":            map[string]int{"multilingual": 2, "former": 1}[name],
			"मैं लॉग इन कैसे करूँ":           1,
			strings.Repeat("word ", 100_000): 2,
		} {
			got, err := b.Query(t.Context(), Input{Text: text})
			if err != nil || len(got) != spaces || got[len(got)-1].Space != pipeline.SpaceNGrams {
				t.Errorf("%s, %.20q: %d spaces, want %d, %v", name, text, len(got), spaces, err)
			}
			for _, v := range got {
				checkUnit(t, v.Vector)
			}
		}
		if got, err := b.Query(t.Context(), Input{Text: "how", Language: "cs"}); err != nil || len(got) != 1 {
			t.Errorf("%s, Czech query: %d vectors, %v", name, len(got), err)
		}
		if _, err := b.Query(t.Context(), Input{Text: " \n"}); pipeline.ReasonOf(err) != ReasonEmptyText {
			t.Errorf("%s, blank query: %v", name, err)
		}
	}
}

func TestLongPassagesHaveOverlappingWindows(t *testing.T) {
	testsize.Large(t)
	words := func(n int) string { return strings.TrimSpace(strings.Repeat("word ", n)) }
	for name, b := range builtins() {
		for n, want := range map[int]int{1: 1, 62: 1, 65: 2, 110: 2, 113: 3, 700: 15, 1000: maxWindows, 5000: maxWindows} {
			got, err := b.Passages(t.Context(), []Input{{Text: words(n), Language: "en"}})
			if err != nil || len(got[0].Vectors) != want {
				t.Errorf("%s, %d words: %d windows, want %d, %v", name, n, len(got[0].Vectors), want, err)
			}
		}
	}
}

func TestPassagesKeepTheirOrderAcrossBatches(t *testing.T) {
	for name, b := range builtins() {
		t.Run(name, func(t *testing.T) { checkOrder(t, b) })
	}
}

func checkOrder(t *testing.T, b *Builtin) {
	var in []Input
	for _, p := range readSet(t, paraphrases).Passages[:24] {
		in = append(in, Input{Text: p.Text, Language: "en"}, Input{Text: p.Text, Language: "cs"}, Input{Text: " "})
	}
	all, err := b.Passages(t.Context(), in)
	if err != nil {
		t.Fatal(err)
	}
	for i, input := range in {
		single, err := b.Passages(t.Context(), []Input{input})
		if err != nil || len(single[0].Vectors) != len(all[i].Vectors) ||
			(len(all[i].Vectors) == 0) != isBlank(input.Text) {
			t.Fatalf("input %d: %d vectors, alone %d, %v", i, len(all[i].Vectors), len(single[0].Vectors), err)
		}
		for j, v := range single[0].Vectors {
			if dot(v, all[i].Vectors[j]) < 0.99999 {
				t.Errorf("input %d, window %d differs in a batch", i, j)
			}
		}
	}
}

func TestCancelledCallsStop(t *testing.T) {
	b := newBuiltin(t)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := b.Passages(ctx, []Input{{Text: "x"}}); !errors.Is(err, context.Canceled) {
		t.Errorf("passages: %v", err)
	}
	if _, err := b.Query(ctx, Input{Text: "x"}); !errors.Is(err, context.Canceled) {
		t.Errorf("query: %v", err)
	}
	if _, err := b.Query(ctx, Input{Text: "चाँद"}); !errors.Is(err, context.Canceled) {
		t.Errorf("n-gram query: %v", err)
	}
}

// A caller waiting for a busy workspace returns when its context ends. Queries never wait for passages.
func TestQueriesDoNotWaitForPassages(t *testing.T) {
	b := NewBuiltin(1)
	bulk := b.engine.(*multilingual).bulk
	held, err := bulk.acquire(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if _, err := b.Query(t.Context(), Input{Text: "hello"}); err != nil {
		t.Errorf("query: %v", err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error)
	go func() {
		_, err := b.Passages(ctx, []Input{{Text: "hello"}})
		done <- err
	}()
	cancel()
	if err := <-done; !errors.Is(err, context.Canceled) {
		t.Errorf("passages: %v", err)
	}
	bulk.release(held)
	if _, err := b.Passages(t.Context(), []Input{{Text: "hello"}}); err != nil {
		t.Errorf("after release: %v", err)
	}
}

func TestBuiltinServesManyGoroutines(t *testing.T) {
	for name, b := range map[string]*Builtin{"multilingual": NewBuiltin(2), "former": NewLegacy(2)} {
		t.Run(name, func(t *testing.T) { checkGoroutines(t, b) })
	}
}

func checkGoroutines(t *testing.T, b *Builtin) {
	in := []Input{{Text: "The moon shines."}, {Text: "Měsíc svítí.", Language: "cs"}}
	want, err := b.Passages(t.Context(), in)
	if err != nil {
		t.Fatal(err)
	}
	var wg sync.WaitGroup
	for range 6 {
		wg.Go(func() {
			got, err := b.Passages(t.Context(), in)
			if err != nil || !slices.Equal(got[0].Vectors[0], want[0].Vectors[0]) ||
				!slices.Equal(got[1].Vectors[0], want[1].Vectors[0]) {
				t.Errorf("another answer, %v", err)
			}
		})
	}
	wg.Wait()
}

func TestNGramVectors(t *testing.T) {
	near := func(a, b string) float64 { return dot(ngramVector(a), ngramVector(b)) }
	if got := near("Rechnung", "Rechnungen"); got < 0.6 {
		t.Errorf("inflected form: %.2f", got)
	}
	if got := near("Rechnung", "Gewitter"); got > 0.3 {
		t.Errorf("another word: %.2f", got)
	}
	if got := near("STRASSE １", "strasse 1"); got < 0.9999 {
		t.Errorf("case and width: %.2f", got)
	}
	if got := near("数据库备份", "备份数据库"); got < 0.7 {
		t.Errorf("Chinese word order: %.2f", got)
	}
	long := strings.Repeat("Donaudampfschifffahrtsgesellschaft ", 100)
	if n := len(ngramWindows(long)); n < 10 || n > 20 {
		t.Errorf("%d windows of %d characters", n, len(long))
	}
	if n := len(ngramWindows(strings.Repeat("数据库备份", 60))); n != 4 {
		t.Errorf("%d windows of 300 Chinese characters, want 4", n)
	}
}

func FuzzNGrams(f *testing.F) {
	for _, s := range []string{"", " ", "a", "hello world", "数据 mixed Straße", "\xff", "\u200b", strings.Repeat("ab ",
		400)} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, text string) {
		windows := ngramWindows(text)
		if (len(windows) == 0) != isBlank(text) {
			t.Fatalf("%d windows", len(windows))
		}
		for i, again := range ngramWindows(text) {
			checkUnit(t, windows[i])
			if !slices.Equal(windows[i], again) {
				t.Fatal("not deterministic")
			}
		}
	})
}

func BenchmarkPassages(b *testing.B) {
	builtin := newBuiltin(b)
	set := readSet(b, paraphrases)
	for name, language := range map[string]string{"model": "en", "ngrams": "cs"} {
		in := make([]Input, len(set.Passages))
		for i, p := range set.Passages {
			in[i] = Input{Text: p.Text, Language: language}
		}
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				if _, err := builtin.Passages(b.Context(), in); err != nil {
					b.Fatal(err)
				}
			}
			b.ReportMetric(float64(b.N*len(in))/b.Elapsed().Seconds(), "passages/s")
		})
	}
}
