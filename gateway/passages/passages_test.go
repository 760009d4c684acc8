package passages

import (
	"slices"
	"strings"
	"testing"

	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// hitAmong returns the hit at an index among the chunks of a long document, which have these paths of headings.
func hitAmong(at int, paths ...string) *v1.Hit {
	hit := &v1.Hit{Document: "d", Chunk: int32(at), Headings: strings.Split(paths[at], "/"), ChunkCount: 1000}
	for i, path := range paths {
		c := &v1.Chunk{Ordinal: int32(i), Headings: strings.Split(path, "/")}
		if i < at {
			hit.Before = append(hit.Before, c)
		} else if i > at {
			hit.After = append(hit.After, c)
		}
	}
	return hit
}

func TestL9_AHitGrowsToItsSectionBeforeItsSurroundings(t *testing.T) {
	for name, c := range map[string]struct {
		hit  *v1.Hit
		want []int32
	}{
		"a long section": {hitAmong(1, "M/A", "M/B", "M/B", "M/B", "M/B"), []int32{2, 3, 4, 0}},
		"subsections":    {hitAmong(1, "M/A", "M/B", "M/B/x", "M/B/y", "M/B/z"), []int32{2, 3, 4, 0}},
		"steps":          {hitAmong(1, "A", "B/1. Go", "B/2. Wait", "B/3. Pay", "B/4. Leave"), []int32{2, 3, 4, 0}},
		"sections":       {hitAmong(1, "A", "B/4.1 Go", "B/4.2 Wait", "B/4.3 Pay"), []int32{2, 0, 3}},
		"other chapters": {hitAmong(0, "A", "B", "C", "D", "E"), []int32{1, 2}},
	} {
		var got []int32
		for _, h := range Expand([]*v1.Hit{c.hit}) {
			got = append(got, h.GetChunk())
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: added %v, want %v", name, got, c.want)
		}
	}
}

func TestL9_OnlyARealOverlapIsRemoved(t *testing.T) {
	previous := &v1.Hit{Document: "d", Version: 1, Text: "One. Two.", End: 9}
	for want, h := range map[string]*v1.Hit{
		"Three.":             {Version: 1, Chunk: 1, Start: 5, Text: "Two. Three."},
		"    code()":         {Version: 1, Chunk: 1, Start: 5, Text: "Two.\n\n    code()"},
		"Two. New version.":  {Version: 2, Chunk: 1, Start: 5, Text: "Two. New version."},
		"Two. Said again.":   {Version: 1, Chunk: 1, Start: 10, Text: "Two. Said again."},
		"Other text, given.": {Version: 1, Chunk: 1, Start: 5, Text: "Other text, given."},
	} {
		h.Document = "d"
		if got := WithoutOverlap(h, previous).GetText(); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
