package search

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"path/filepath"
	"runtime"
	"slices"
	"sync"
	"testing"
	"time"
	"weak"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/search/spill"
)

const heldDims = 64

// capped returns a memory limit under which planes of any size spill to disk.
func capped(t *testing.T, limit int64) *Memory {
	m := NewMemory(limit, t.TempDir(), slog.New(slog.DiscardHandler))
	m.minSpillBytes, m.pinnedScanBytes = 1, 0
	t.Cleanup(m.disk.Close)
	return m
}

// numbered returns a deterministic document for a number. Odd ones need no low plane.
func numbered(t *testing.T, n int) *Segment {
	d := SegmentDoc{ID: fmt.Sprint("doc", n), Attempt: "a"}
	for i, x := range clustered(rand.New(rand.NewPCG(uint64(n), 1)), 5, heldDims, 2) {
		for j := 0; n%2 == 1 && j < len(x); j++ {
			x[j] = float32(int(x[j]*200)) / 256
			x[0] = 127. / 256
		}
		d.Chunks = append(d.Chunks, pipeline.Chunk{Text: fmt.Sprintf("barley w%dx%d", n, i)})
		d.Embeddings = append(d.Embeddings, pipeline.Embedding{Vectors: [][]float32{x}})
	}
	s, err := BuildSegment([]SegmentDoc{d})
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// grown returns an index of 700 chunks, added one document at a time, with one document then removed.
func grown(t *testing.T, opt Options) *Index {
	x := New(opt)
	t.Cleanup(x.Close)
	for n := range 140 {
		x.Apply(Batch{Add: []*Segment{numbered(t, n)}})
		WaitForMerges(x)
	}
	x.Apply(Batch{Remove: []string{"doc7"}})
	return x
}

func nearestIn(t *testing.T, x *Index) (string, error) {
	q := clustered(rand.New(rand.NewPCG(7, 1)), 1, heldDims, 2)[0]
	r, err := x.View().Search(t.Context(), Query{
		Mode:      ModeVector,
		TopN:      30,
		Diversity: .3,
		Vectors:   []pipeline.QueryVector{{Vector: q}},
	})
	if err == nil && len(r.Hits) != 30 {
		t.Errorf("%d hits", len(r.Hits))
	}
	var found []any
	for _, h := range r.Hits {
		found = append(found, h.DocumentID, h.Ordinal, h.Score)
	}
	return fmt.Sprintln(found...), err
}

func TestN2_AMergedSegmentLetsGoOfItsSources(t *testing.T) {
	x := grown(t, Options{})
	source := weak.Make(x.View().segs[0].seg)
	if err := x.Compact(t.Context()); err != nil {
		t.Fatal(err)
	}
	if runtime.GC(); source.Value() != nil {
		t.Error("it is still in memory")
	}
	if numbered(t, 1).vectors[0].low != nil {
		t.Error("a plane of zeros is held")
	}
}

func TestN2_VectorsOnDiskAnswerAsInMemory(t *testing.T) {
	want, _ := nearestIn(t, grown(t, Options{}))
	m := capped(t, 1)
	x := grown(t, Options{Memory: m})
	check := func(when string) {
		if got, err := nearestIn(t, x); err != nil || got != want {
			t.Errorf("%s: %v\n%s\nwant\n%s", when, err, got, want)
		}
	}
	var searches sync.WaitGroup
	searches.Go(func() { check("while they move") })
	m.reclaim(t.Context())
	searches.Wait()
	if err := x.Compact(t.Context()); err != nil {
		t.Fatal(err)
	}
	check("merged")
	var b bytes.Buffer
	n, err := x.View().WriteTo(&b)
	if err != nil || n != x.View().Snapshot().Size() {
		t.Fatal(n, err)
	}
	x.Close()
	check("closed")
	if x, err = Load(&b, Options{Memory: m}); err != nil {
		t.Fatal(err)
	}
	defer x.Close()
	check("loaded")
	if s := m.Stats(); s.Held != x.View().segs[0].seg.fixedBytes || s.OnDisk < 695*2*heldDims {
		t.Errorf("%+v", s)
	}
}

func TestN2_UnreadableVectorsFailEveryUse(t *testing.T) {
	m := capped(t, 1)
	x := grown(t, Options{Memory: m})
	m.disk.Close()
	merge := x.Compact(t.Context())
	_, search := nearestIn(t, x)
	_, save := x.View().WriteTo(&bytes.Buffer{})
	for what, err := range map[string]error{"merge": merge, "search": search, "snapshot": save} {
		if !errors.Is(err, ErrUnreadable) {
			t.Errorf("%s: %v", what, err)
		}
	}
}

func TestN2_WithoutADiskVectorsStayInMemory(t *testing.T) {
	m := capped(t, 1)
	rows := slices.Repeat([]int8{1, 2, 3}, planeBlock*lanes)
	w := (&reservation{memory: m}).writer(3*planeBlock, lanes)
	w.write(rows[:planeBlock*lanes])
	w.broken = true
	w.write(rows[planeBlock*lanes:])
	if !slices.Equal(w.finish().resident(), rows) {
		t.Error("rows were lost when the disk got full")
	}
	m.disk = spill.NewStore(filepath.Join(t.TempDir(), "missing"), m.log)
	want, _ := nearestIn(t, grown(t, Options{}))
	if got, err := nearestIn(t, grown(t, Options{Memory: m})); err != nil || got != want || m.Stats().OnDisk != 0 {
		t.Errorf("%v, %+v", err, m.Stats())
	}
}

func TestN2_ColdestIndexIsEvictedBeforeVectorsSpill(t *testing.T) {
	m := capped(t, 1<<30)
	opt := Options{Memory: m, Evict: (*Index).Close}
	cold, coldest, hot := grown(t, opt), grown(t, opt), grown(t, opt)
	cold.usage.lastUsed.Add(-int64(time.Hour))
	coldest.usage.lastUsed.Add(-int64(2 * time.Hour))
	each := hot.View().bytes()
	for i, limit := range []int64{2 * each, each * 3 / 4} {
		hot.Touch()
		m.limit = limit
		m.reclaim(t.Context())
		if s := m.Stats(); s.Held > limit || s.Evictions != int64(i+1) || (s.OnDisk > 0) != (i == 1) ||
			!coldest.closed ||
			hot.closed {
			t.Errorf("%+v", s)
		}
	}
}

func TestN2_MergesStayWithinTheirBudget(t *testing.T) {
	segs := slices.Repeat([]segView{{seg: numbered(t, 0)}}, 20)
	for room, want := range map[int64]int{1: 0, 3: 3, 50: 20} {
		if got := len(pickMerge(segs, room*segs[0].seg.fixedBytes)); got != want {
			t.Errorf("room for %d: %d are merged", room, got)
		}
	}
	m := capped(t, 1)
	first := &reservation{memory: m}
	if err := first.acquireMergeBudget(t.Context(), 1<<30); err != nil || m.merges.TryAcquire(1) {
		t.Errorf("a second one has its turn, or %v", err)
	}
	if first.release(); !m.merges.TryAcquire(m.mergeBudget()) || m.held.Load() != 0 {
		t.Error("the budget was not given back")
	}
}
