package kbimages

import (
	"slices"
	"testing"

	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/pipeline"
)

func TestK8_PassageHasOnlyWhatIsPrinted(t *testing.T) {
	chunks := []storeapi.Chunk{
		{Page: 1, Start: 100, End: 109, Text: "One. Two."},
		{Page: 1, Start: 105, End: 116, Text: "Two. Three."},
		{Page: 1, Start: 118, End: 121, Text: "Header\nRow"},
		{Page: 2, Start: 123, End: 144, Text: "See [Figure]: A graph", Layout: "p0 f=i1,0,0,0,0,14"},
	}
	want := []pipeline.Passage{
		{Page: 1, Context: "One. Two. Three.  Row", Start: 5, End: 27},
		{Page: 2, Context: "See         :        ", Start: -18, End: 4},
	}
	if got := passagesOf(chunks, 105, 127); !slices.Equal(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

func TestK8_VisitorsCannotTakeAllCalls(t *testing.T) {
	var limit callLimit
	var ends []func()
	fill := func(tenant string, scoped bool) (admitted int) {
		for ; admitted <= maxCalls; admitted++ {
			done, err := limit.admit(tenant, scoped)
			if err != nil {
				break
			}
			ends = append(ends, done)
		}
		return admitted
	}

	got := []int{fill("acme", true), fill("acme", false), fill("globex", false)}
	if want := []int{maxCalls / 2, maxCalls, maxCalls}; !slices.Equal(got, want) {
		t.Errorf("admitted %v, want %v", got, want)
	}

	for _, done := range ends {
		done()
	}
	if len(limit.calls) > 0 {
		t.Errorf("still counted: %v", limit.calls)
	}
}
