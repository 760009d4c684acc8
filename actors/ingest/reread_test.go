package ingest

import (
	"testing"

	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
)

func TestOnlyMissingWordsCountAsLost_K10(t *testing.T) {
	for _, c := range []struct {
		before, after     string
		withNumbers, want bool
	}{
		{before: "Rent is due\nSigned by Ann", after: "Rent is due", want: true},
		{before: "Rent 300 and 450", after: "Rent 300 and", withNumbers: true, want: true},
		{before: "Rent 300", after: "Rent 800"},
		{before: "Name: Ann, fork- lift TotalDue", after: "forklift | Ann | Name | total due"},
		{before: "[Figure]\n" + kb.DescriptionMark + "A barn.\nOats", after: "Oats"},
	} {
		if got := losesWords(c.before, c.after, c.withNumbers); got != c.want {
			t.Errorf("%+v: %v", c, got)
		}
	}
}

func TestTheTextOfChunksHasNoOverlapsOrRepeatedHeaders_K10(t *testing.T) {
	got := textOf([]storeapi.Chunk{
		{Text: "One. Two.", End: 9},
		{Text: "Two. Head", Start: 5, End: 14},
		{Text: "Head\nrow", Start: 15, End: 18},
	})
	if got != "One. Two. Head\nrow" {
		t.Errorf("%q", got)
	}
}
