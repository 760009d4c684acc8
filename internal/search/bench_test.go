package search_test

import (
	"fmt"
	"testing"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/search"
	"granary.dev/granary/internal/search/searchtest"
)

// BenchmarkP4_Hybrid measures a whole search over 10,000 chunks of two windows.
func BenchmarkP4_Hybrid(b *testing.B) {
	for _, dims := range []int{384, 512} {
		b.Run(fmt.Sprint(dims), func(b *testing.B) {
			x := searchtest.Index(b, 10_000, dims, 2)
			c := searchtest.NewCorpus(dims)
			v, vector, text := x.View(), c.Vector(), c.Question()
			b.ReportAllocs()
			for b.Loop() {
				find(b, v, search.Query{Text: text, Vectors: []pipeline.QueryVector{{Vector: vector}}})
			}
			b.ReportMetric(float64(v.Stats().Bytes)/1e6, "MB")
		})
	}
}

// BenchmarkP3_Build measures analyzing and indexing one document of ten chunks.
func BenchmarkP3_Build(b *testing.B) {
	c := searchtest.NewCorpus(384)
	d := search.SegmentDoc{ID: "a"}
	for range 10 {
		d.Chunks = append(d.Chunks, pipeline.Chunk{Text: c.Text(120), Language: "en"})
		d.Embeddings = append(d.Embeddings, pipeline.Embedding{Vectors: [][]float32{c.Vector(), c.Vector()}})
	}
	b.ReportAllocs()
	for b.Loop() {
		segment(b, d)
	}
}

// BenchmarkP4_MillionWords measures the gain from skipping the posting lists of frequent terms.
func BenchmarkP4_MillionWords(b *testing.B) {
	find := search.MillionWords(b)
	base := searchtest.Timed(b, "granary", 0, func(i int) { find(i, true) })
	searchtest.Timed(b, "all-postings", base, func(i int) { find(i, false) })
}
