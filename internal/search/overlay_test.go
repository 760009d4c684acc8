package search_test

import (
	"testing"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/search"
	"granary.dev/granary/internal/search/searchtest"
)

// BenchmarkN3_Past searches a past revision, since which 1% of the documents have changed.
func BenchmarkN3_Past(b *testing.B) {
	const chunks, dims = 10_000, 384
	present, c := searchtest.Index(b, chunks, dims, 1).View(), searchtest.NewCorpus(dims)
	var then []search.SegmentDoc
	var changed []string
	for id := range present.Attempts {
		d := search.SegmentDoc{ID: id, Version: 1}
		for range 10 {
			d.Chunks = append(d.Chunks, pipeline.Chunk{Text: c.Text(80)})
			d.Embeddings = append(d.Embeddings, pipeline.Embedding{Vectors: [][]float32{c.Vector()}})
		}
		if then = append(then, d); len(then) <= chunks/10/100 {
			changed = append(changed, id)
		}
	}
	viewOf := func(docs []search.SegmentDoc) *search.View {
		x := search.New(search.Options{})
		defer x.Close()
		apply(b, x, search.Batch{Add: []*search.Segment{segment(b, docs...)}})
		return x.View()
	}
	overlay := func() *search.View { return present.Overlay(changed, viewOf(then[:len(changed)])) }
	q := search.Query{Text: c.Question(), Vectors: []pipeline.QueryVector{{Vector: c.Vector()}}}
	b.Run("first", func(b *testing.B) {
		base := searchtest.Timed(b, "granary", 0, func(int) { find(b, overlay(), q) })
		searchtest.Timed(b, "second-index", base, func(int) { find(b, viewOf(then), q) })
	})
	b.Run("next", func(b *testing.B) {
		past := overlay()
		base := searchtest.Timed(b, "granary", 0, func(int) { find(b, past, q) })
		searchtest.Timed(b, "present", base, func(int) { find(b, present, q) })
	})
}
