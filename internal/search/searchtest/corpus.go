// Package searchtest has the synthetic corpus and the timer that tests and benchmarks of the
// search index share.
package searchtest

import (
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"strings"
	"testing"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/search"
)

// Large reports whether the sizes that take minutes to build were asked for.
func Large() bool { return os.Getenv("GRANARY_BENCH_LARGE") != "" }

// Unit draws a unit vector around one of the centres.
func Unit(random *rand.Rand, centres [][]float32, dims int) []float32 {
	c := centres[random.IntN(len(centres))]
	out := make([]float32, dims)
	sum := 0.0
	for i := range out {
		out[i] = c[i] + 0.7*float32(random.NormFloat64())
		sum += float64(out[i]) * float64(out[i])
	}
	for i := range out {
		out[i] /= float32(math.Sqrt(sum))
	}
	return out
}

// Corpus is a synthetic collection: 80 words a chunk drawn by Zipf's law from
// 50,000, and vectors around 64 centres.
type Corpus struct {
	Random     *rand.Rand
	zipf       *rand.Zipf
	vocabulary []string
	Centres    [][]float32
	dims       int
}

// NewCorpus returns the same sequence of texts and vectors on every call.
func NewCorpus(dims int) *Corpus {
	c := &Corpus{Random: rand.New(rand.NewPCG(4, 4)), dims: dims}
	c.zipf = rand.NewZipf(c.Random, 1.1, 4, 49_999)
	for range 50_000 {
		word := make([]byte, 3+c.Random.IntN(7))
		for i := range word {
			word[i] = byte('a' + c.Random.IntN(26))
		}
		c.vocabulary = append(c.vocabulary, string(word))
	}
	for range 64 {
		centre := make([]float32, dims)
		for i := range centre {
			centre[i] = float32(c.Random.NormFloat64())
		}
		c.Centres = append(c.Centres, centre)
	}
	return c
}

// Text draws a text of so many words.
func (c *Corpus) Text(words int) string {
	out := make([]string, words)
	for i := range out {
		out[i] = c.vocabulary[c.zipf.Uint64()]
	}
	return strings.Join(out, " ")
}

// Question draws a common word, one in between and a rare one; the twenty commonest,
// which stand for stop words, are left out.
func (c *Corpus) Question() string {
	pick := func(from, to int) string { return c.vocabulary[from+c.Random.IntN(to-from)] }
	return pick(20, 200) + " " + pick(200, 2000) + " " + pick(2000, 20_000)
}

// Vector draws a vector.
func (c *Corpus) Vector() []float32 { return Unit(c.Random, c.Centres, c.dims) }

// Index builds an index of n chunks, ten a document, in one segment.
func Index(tb testing.TB, n, dims, windows int) *search.Index {
	tb.Helper()
	c := NewCorpus(max(dims, 1))
	x := search.New(search.Options{})
	tb.Cleanup(x.Close)
	const perSegment = 2000
	for from := 0; from < n; from += perSegment {
		var docs []search.SegmentDoc
		for i := from; i < min(from+perSegment, n); i += 10 {
			d := search.SegmentDoc{
				ID:       fmt.Sprintf("doc%07d", i),
				Version:  1,
				Metadata: map[string]string{"bucket": fmt.Sprint(i / 10 % 100)},
			}
			for j := i; j < min(i+10, n); j++ {
				d.Chunks = append(d.Chunks, pipeline.Chunk{Text: c.Text(80)})
				if windows > 0 {
					var e pipeline.Embedding
					for range windows {
						e.Vectors = append(e.Vectors, c.Vector())
					}
					d.Embeddings = append(d.Embeddings, e)
				}
			}
			docs = append(docs, d)
		}
		segment, err := search.BuildSegment(docs)
		if err == nil {
			err = x.Apply(search.Batch{Add: []*search.Segment{segment}})
		}
		if err != nil {
			tb.Fatal(err)
		}
	}
	if err := x.Compact(context.Background()); err != nil {
		tb.Fatal(err)
	}
	return x
}

// Sizes are the numbers of chunks that benchmarks run at.
func Sizes() []int {
	if Large() {
		return []int{1_000, 10_000, 100_000, 1_000_000}
	}
	return []int{1_000, 10_000, 100_000}
}

// Timed runs one contender and returns its CPU nanoseconds per operation, which
// a busy machine disturbs less than wall time; the ratio to the first contender
// is reported when base is not 0.
func Timed(b *testing.B, name string, base float64, run func(i int)) float64 {
	var perOp float64
	b.Run(name, func(b *testing.B) {
		run(0) // pools and pages
		i := 0
		start := CPUTime()
		for b.Loop() {
			run(i)
			i++
		}
		perOp = float64(CPUTime()-start) / float64(i)
		b.ReportMetric(perOp, "cpu-ns/op")
		if base > 0 {
			b.ReportMetric(perOp/base, "ratio")
		}
	})
	return perOp
}
