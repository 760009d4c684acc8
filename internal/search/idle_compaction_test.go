package search

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"granary.dev/granary/internal/pipeline"
)

// addOneByOne adds documents of ten chunks one by one, and waits for the merges.
func addOneByOne(t *testing.T, x *Index, r *rand.Rand, docs int) {
	t.Helper()
	for range docs {
		d := SegmentDoc{ID: fmt.Sprint(r.Uint64()), Version: 1, Attempt: "a"}
		for range 10 {
			d.Chunks = append(d.Chunks, pipeline.Chunk{Text: skewedText(r, 8)})
		}
		s, err := BuildSegment([]SegmentDoc{d})
		if err != nil {
			t.Fatal(err)
		}
		if err := x.Apply(Batch{Add: []*Segment{s}}); err != nil {
			t.Fatal(err)
		}
		x.merges.Wait()
	}
}

func TestN2_AnIndexAtRestIsTidiedAndAnswersAsBefore(t *testing.T) {
	r, x := rand.New(rand.NewPCG(1, 1)), New(Options{})
	defer x.Close()
	answer := func() (out []string) {
		res, err := x.View().Search(t.Context(), Query{Text: "e7 e20 e113", Mode: ModeKeyword})
		if err != nil || len(res.Hits) != DefaultTopN {
			t.Fatal(res.Hits, err)
		}
		for _, h := range res.Hits {
			out = append(out, fmt.Sprint(h.DocumentID, h.Ordinal, h.Score))
		}
		return out
	}
	after := func(ticks int) int {
		for range ticks {
			x.tick()
		}
		x.merges.Wait()
		return len(x.View().segs)
	}
	addOneByOne(t, x, r, 126)
	many := after(1)
	if addOneByOne(t, x, r, 1); many < 8 || after(1) != many+1 {
		t.Fatalf("%d segments, and %d while documents come", many, after(0))
	}
	before := answer()
	if n := after(1); n != 1 || x.NeedsCompaction() || !slices.Equal(answer(), before) {
		t.Fatalf("%d segments at rest give %v, want %v", n, answer(), before)
	}
	if addOneByOne(t, x, r, 3); after(2) != 2 {
		t.Errorf("%d segments: the large one is not rewritten for three documents, and these are one", after(0))
	}
}

func TestN2_TidyingKeepsToTheBudgetOfMerges(t *testing.T) {
	x := New(Options{})
	defer x.Close()
	addOneByOne(t, x, rand.New(rand.NewPCG(2, 1)), 127)
	segs := x.View().segs
	budget := x.View().bytes() / 2
	picked := &View{segs: pickIdleMerge(segs, budget)}
	if len(picked.segs) < 2 || picked.bytes() > budget || len(pickIdleMerge(segs, math.MaxInt64)) != len(segs) {
		t.Errorf("%d of %d segments with %d bytes, in a budget of %d",
			len(picked.segs), len(segs), picked.bytes(), budget)
	}
	if err := x.CompactIdle(t.Context()); err != nil || len(x.View().segs) != 1 {
		t.Errorf("%d segments, %v", len(x.View().segs), err)
	}
}
