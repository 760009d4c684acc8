package search_test

import (
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"runtime"
	"sync"
	"testing"

	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/search"
	"granary.dev/granary/internal/search/searchtest"
)

// BenchmarkN2_UnderACap grows an index under a cap of 460 bytes a chunk, which for a million
// is the default in a container of 2 GB, and takes it through a snapshot.
func BenchmarkN2_UnderACap(b *testing.B) {
	chunks := searchtest.Sizes()[len(searchtest.Sizes())-1]
	m := search.NewMemory(460*int64(chunks), b.TempDir(), slog.New(slog.DiscardHandler))
	var running sync.WaitGroup
	ctx := b.Context()
	running.Go(func() { m.Run(ctx, nil) })
	b.Cleanup(running.Wait)
	c, opt := searchtest.NewCorpus(384), search.Options{Memory: m, Authentic: true}
	for b.Loop() {
		x := search.New(opt)
		growWith(b, c, x, chunks)
		reportCosts(b, c, "grown", x, m)
		file, err := os.Create(filepath.Join(b.TempDir(), "snapshot"))
		if err != nil {
			b.Fatal(err)
		}
		size, err := x.View().WriteTo(file)
		if x.Close(); err == nil {
			x, err = search.Load(io.NewSectionReader(file, 0, size), opt)
		}
		if file.Close(); err != nil {
			b.Fatal(err)
		}
		reportCosts(b, c, "loaded", x, m)
		b.ReportMetric(float64(size)/1e6, "snapshot-MB")
		x.Close()
	}
}

// growWith adds documents of five chunks, 64 at a time.
func growWith(b *testing.B, c *searchtest.Corpus, x *search.Index, chunks int) {
	for n := 0; n < chunks; {
		var docs []search.SegmentDoc
		for ; len(docs) < 64 && n < chunks; n += 5 {
			d := search.SegmentDoc{ID: fmt.Sprint("doc", n)}
			for range 5 {
				d.Chunks = append(d.Chunks, pipeline.Chunk{Text: c.Text(80)})
				d.Embeddings = append(
					d.Embeddings,
					pipeline.Embedding{Vectors: storeapi.Quantize([][]float32{c.Vector()})},
				)
			}
			docs = append(docs, d)
		}
		apply(b, x, search.Batch{Add: []*search.Segment{segment(b, docs...)}})
	}
	search.WaitForMerges(x)
}

func reportCosts(b *testing.B, c *searchtest.Corpus, state string, x *search.Index, m *search.Memory) {
	const searches = 200
	runtime.GC()
	began := searchtest.CPUTime()
	for range searches {
		find(b, x.View(), search.Query{Text: c.Question(), Vectors: []pipeline.QueryVector{{Vector: c.Vector()}}})
	}
	b.ReportMetric(float64((searchtest.CPUTime()-began).Microseconds())/searches, state+"-cpu-µs/search")
	var heap runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&heap)
	b.ReportMetric(float64(heap.HeapAlloc)/1e6, state+"-heap-MB")
	b.ReportMetric(float64(m.Stats().Held)/1e6, state+"-counted-MB")
	b.ReportMetric(float64(m.Stats().OnDisk)/1e6, state+"-disk-MB")
}
