package search_test

import (
	"bytes"
	"fmt"
	"sync"
	"testing"

	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/search"
	"granary.dev/granary/internal/search/filter"
)

func filtered(t *testing.T, v *search.View, text string) int {
	t.Helper()
	f, err := filter.Parse(text)
	if err != nil {
		t.Fatal(err)
	}
	q := words("common")
	q.Filter, q.TopN = f, 100
	return len(find(t, v, q).Hits)
}

func TestDescriptionsOutliveMergesAndSnapshots_K1(t *testing.T) {
	x := search.New(search.Options{})
	defer x.Close()
	const docs = 60
	var describing sync.WaitGroup
	for i := range docs { // each in a segment of its own, which are merged meanwhile
		id := fmt.Sprint("doc-", i)
		s, err := search.BuildSegment([]search.SegmentDoc{{
			ID:      id,
			Version: 1,
			Name:    "old",
			Chunks:  []pipeline.Chunk{{Text: "common"}},
		}})
		if err != nil {
			t.Fatal(err)
		}
		if err := x.Apply(search.Batch{Revision: uint64(i + 1), Add: []*search.Segment{s}}); err != nil {
			t.Fatal(err)
		}
		describing.Go(func() {
			x.Describe(map[string]search.Description{
				id: {Version: 2, Name: "new", Metadata: map[string]string{"n": fmt.Sprint(i)},
					Types: kb.ValueTypes{"n": kb.ValueNumber}},
				"nobody": {Name: "new"},
			})
		})
	}
	describing.Wait()
	for _, when := range []string{"as they came", "merged"} {
		if n, old := filtered(t, x.View(),
			`name = new AND version = 2`), filtered(t, x.View(), `name = old`); n != docs || old != 0 {
			t.Errorf("%s: %d have the new name, %d the old one", when, n, old)
		}
		if n := filtered(t, x.View(), `metadata.n = 7.0`); n != 1 {
			t.Errorf("%s: %d have the number", when, n)
		}
		if err := x.Compact(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	var b bytes.Buffer
	if _, err := x.View().WriteTo(&b); err != nil {
		t.Fatal(err)
	}
	back, err := search.Load(&b, search.Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer back.Close()
	if n := filtered(t, back.View(), `name = new AND metadata.n > 9`); n != docs-10 {
		t.Errorf("loaded: %d", n)
	}
	if version, _, ok := back.View().Live("doc-7"); version != 2 || !ok {
		t.Errorf("loaded: version %d, %v", version, ok)
	}
}
