package search_test

import (
	"encoding/gob"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/embed"
	"granary.dev/granary/internal/search"
	"granary.dev/granary/internal/search/filter"
	"granary.dev/granary/internal/search/searchtest"
)

// realVectors holds the built-in model's embeddings of real texts.
type realVectors struct {
	Passages  [][][]float32 // the windows of each
	Questions [][]float32
}

// embedTexts embeds the lines of passages.txt and questions.txt of a folder, and keeps the
// vectors there for the next run.
func embedTexts(b *testing.B, folder string) (out realVectors) {
	check := func(err error) {
		if err != nil {
			b.Fatal(err)
		}
	}
	kept := filepath.Join(folder, "embedded.gob")
	if f, err := os.Open(kept); err == nil {
		defer f.Close()
		check(gob.NewDecoder(f).Decode(&out))
		return out
	}
	lines := func(name string) (in []embed.Input) {
		text, err := os.ReadFile(filepath.Join(folder, name))
		check(err)
		for line := range strings.Lines(string(text)) {
			if line = strings.TrimSpace(line); line != "" {
				in = append(in, embed.Input{Text: line, Language: "en"})
			}
		}
		return in
	}
	model := embed.NewBuiltin(1)
	passages, err := model.Passages(b.Context(), lines("passages.txt"))
	check(err)
	for _, p := range passages {
		out.Passages = append(out.Passages, p.Vectors)
	}
	for _, question := range lines("questions.txt") {
		vectors, err := model.Query(b.Context(), question)
		check(err)
		out.Questions = append(out.Questions, vectors[0].Vector)
	}
	f, err := os.Create(kept)
	check(err)
	check(gob.NewEncoder(f).Encode(out))
	check(f.Close())
	return out
}

// extended makes any number of chunks of one window. The first are the real windows. Each
// further one is a real one, moved by the difference of two that stand near it in the texts.
func (r realVectors) extended() func(i int) [][]float32 {
	windows, random := slices.Concat(r.Passages...), rand.New(rand.NewPCG(1, 1))
	return func(i int) [][]float32 {
		if i < len(windows) {
			return windows[i : i+1]
		}
		x := slices.Clone(windows[i%len(windows)])
		a, b := windows[(i+1+random.IntN(200))%len(windows)], windows[(i+1+random.IntN(200))%len(windows)]
		for j := range x {
			x[j] += 0.6 * (a[j] - b[j])
		}
		return [][]float32{ofLengthOne(x)}
	}
}

func ofLengthOne(x []float32) []float32 {
	var square float32
	for _, f := range x {
		square += f * f
	}
	factor := float32(1 / math.Sqrt(float64(square)))
	for i := range x {
		x[i] *= factor
	}
	return x
}

// grownIndex has n chunks in the segments that arise when documents of five come in eights.
// Their metadata has a bucket, which goes round, and the tenth of all that they are in.
func grownIndex(tb testing.TB, n int, windows func(i int) [][]float32) *search.Index {
	x := search.New(search.Options{})
	tb.Cleanup(x.Close)
	var docs []search.SegmentDoc
	for from := 0; from < n; from += 5 {
		d := search.SegmentDoc{
			ID:       fmt.Sprint(from / 5),
			Metadata: map[string]string{"bucket": fmt.Sprint(from / 5 % 100), "tenth": fmt.Sprint(10 * from / n)},
		}
		for i := from; i < min(from+5, n); i++ {
			d.Chunks = append(d.Chunks, pipeline.Chunk{})
			d.Embeddings = append(d.Embeddings, pipeline.Embedding{Vectors: windows(i)})
		}
		if docs = append(docs, d); len(docs) == 8 || from+5 >= n {
			apply(tb, x, search.Batch{Add: []*search.Segment{segment(tb, docs...)}})
			search.WaitForMerges(x)
			docs = nil
		}
	}
	return x
}

func nearestTo(tb testing.TB, vector []float32, condition string) search.Query {
	q := search.Query{Mode: search.ModeVector, Vectors: []pipeline.QueryVector{{Vector: vector}}}
	if condition != "" {
		var err error
		if q.Filter, err = filter.Parse(condition); err != nil {
			tb.Fatal(err)
		}
	}
	return q
}

// answers holds the results of a list of queries, and the cost per query.
type answers struct {
	results     []search.Result
	cpu, vector float64 // nanoseconds: CPU time, and median wall time of the vector search
}

func answersTo(tb testing.TB, v *search.View, questions [][]float32, condition string) (a answers) {
	start := searchtest.CPUTime()
	var took []float64
	for _, q := range questions {
		r := find(tb, v, nearestTo(tb, q, condition))
		a.results, took = append(a.results, r), append(took, float64(r.Plan.VectorTime))
	}
	slices.Sort(took)
	a.cpu, a.vector = float64(searchtest.CPUTime()-start)/float64(len(questions)), took[len(took)/2]
	return a
}

// recall returns the fraction of exact's hits that a also has.
func (a answers) recall(exact answers) float64 {
	found, all := 0, 0
	for i, r := range exact.results {
		for _, want := range r.Hits {
			all++
			if slices.Contains(a.results[i].Hits, want) {
				found++
			}
		}
	}
	return float64(found) / float64(all)
}

// BenchmarkRecall compares search by codes with an exhaustive scan, on the texts in the folder
// GRANARY_BENCH_TEXTS. Each query runs once, regardless of -benchtime.
func BenchmarkRecall(b *testing.B) {
	folder := os.Getenv("GRANARY_BENCH_TEXTS")
	if folder == "" {
		b.Skip("GRANARY_BENCH_TEXTS names no folder with passages.txt and questions.txt")
	}
	texts := embedTexts(b, folder)
	b.Run("passages", func(b *testing.B) {
		besideTheScan(
			b,
			grownIndex(b, len(texts.Passages), func(i int) [][]float32 { return texts.Passages[i] }).View(),
			texts.Questions,
		)
	})
	b.Run("passages-in-place", func(b *testing.B) { inPlaceBesideTheScan(b, texts) })
	for _, n := range searchtest.Sizes()[2:] {
		b.Run(fmt.Sprint(n), func(b *testing.B) {
			besideTheScan(b, grownIndex(b, n, texts.extended()).View(), texts.Questions)
		})
	}
}

func besideTheScan(b *testing.B, v *search.View, questions [][]float32) {
	filters := []struct{ name, text string }{
		{"all", ""},
		{"20pct", "metadata.bucket < 20"},
		{"20pct-together", "metadata.tenth < 2"},
	}
	coded := make([]answers, len(filters))
	for i, f := range filters {
		coded[i] = answersTo(b, v, questions, f.text)
	}
	search.DropCodes(v)
	for i, f := range filters {
		exact := answersTo(b, v, questions, f.text)
		b.Run(f.name, func(b *testing.B) {
			b.ReportMetric(0, "ns/op")
			b.ReportMetric(coded[i].cpu, "cpu-ns/op")
			b.ReportMetric(coded[i].vector/1e3, "µs-median-for-vectors")
			b.ReportMetric(exact.cpu/coded[i].cpu, "×-the-scan")
			b.ReportMetric(coded[i].recall(exact), "recall@10")
		})
	}
}

// inPlaceBesideTheScan searches the codes of shards of the size that a cluster stores.
func inPlaceBesideTheScan(b *testing.B, texts realVectors) {
	const chunksPerShard = 8192

	var docs []search.SegmentDoc
	for i, windows := range texts.Passages {
		docs = append(docs, repeated(fmt.Sprint(i), 1, 0, windows...))
	}
	st := storeShards(b, docs, chunksPerShard)
	x := st.open(nil)

	var got answers
	for _, question := range texts.Questions {
		v, _ := forRequest(b, x.View())
		got.results = append(got.results, find(b, v, nearestTo(b, question, "")))
	}

	exact := indexOf(b, docs...)
	search.DropCodes(exact)
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(float64(st.bytesRead)/float64(len(texts.Questions))/1e6, "MB-read/op")
	b.ReportMetric(got.recall(answersTo(b, exact, texts.Questions, "")), "recall@10")
}
