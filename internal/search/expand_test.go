package search

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"testing"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/search/filter"
)

func TestCachedListsAndNarrowFiltersChangeNoScore_P11(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 1))
	words := []string{
		"Arbeit", "Zeit", "Arbeitszeit", "Arbeitszeit", "Haus", "Baum", "Berg", "Wald", "Meer", "Dorf",
	}
	docs := make([]SegmentDoc, 600)
	for i := range docs {
		docs[i] = SegmentDoc{ID: fmt.Sprint(i), Version: int64(i % 10), Language: "de",
			Chunks: []pipeline.Chunk{{
				Language: "de",
				Text:     words[r.IntN(len(words))] + ", " + words[r.IntN(len(words))],
			}}}
	}
	s, err := BuildSegment(docs)
	if err != nil {
		t.Fatal(err)
	}
	v := &View{segs: []segView{{seg: s}}, shared: new(viewShared)}
	v.layOut()
	scores := func(text, condition string) map[string]float64 {
		f, _ := filter.Parse(condition)
		res, err := v.Search(t.Context(), Query{Text: text, Mode: ModeKeyword, Filter: f, TopN: 100})
		if err != nil || len(res.Hits) == 0 || len(s.terms.cache.merged.entries) == 0 {
			t.Fatalf("%d hits, %d cached lists, error %v", len(res.Hits), len(s.terms.cache.merged.entries), err)
		}
		out := make(map[string]float64)
		for _, h := range res.Hits {
			if h.Version == 0 {
				out[h.DocumentID] = h.Parts.BM25
			}
		}
		return out
	}
	want := scores("Zeit", "version < 3")
	s.terms.cache.merged.entries = nil
	scores("Arbeit", "") // has the same compound, but leaves out other chunks
	for range 2 {
		if got := scores("Zeit", "version = 0"); !maps.Equal(got, want) {
			t.Fatalf("got %v, want %v", got, want)
		}
	}
}

func TestCachedCompoundsDoNotPassAFilter_INV17(t *testing.T) {
	var docs []SegmentDoc
	for _, first := range []string{"Arbeits", "Ferien", "Sommer", "Winter", "Schul", "Warte", "Reise", "Probe", "Spiel"} {
		docs = append(docs, SegmentDoc{
			ID:       first,
			Language: "de",
			Chunks:   []pipeline.Chunk{{Language: "de", Text: first + "zeit"}},
		})
	}
	s, err := BuildSegment(docs)
	if err != nil {
		t.Fatal(err)
	}
	v := &View{segs: []segView{{seg: s}}, shared: new(viewShared)}
	v.layOut()
	f, _ := filter.Parse("document != Probe")
	for i := range 4 {
		res, err := v.Search(t.Context(), Query{Text: "Zeit", Mode: ModeKeyword, Filter: []*filter.Filter{f, nil}[i%2]})
		if got := res.Expansions["zeit"]; err != nil || len(got) != len(docs)-1+i%2 {
			t.Errorf("search %d: compounds %v, error %v", i, got, err)
		}
	}
}
