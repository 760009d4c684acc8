package ingest

import (
	"testing"

	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/pipeline/parse/core"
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

func TestTheAdviceToInstallOCRShowsThatATextHasNone_K10(t *testing.T) {
	const earlierWording = "this needs OCR: an operator can install tesseract (Debian: tesseract-ocr) or set ocr.url"

	for _, warning := range []string{core.NeedsOCR, earlierWording} {
		for _, hasResults := range []bool{false, true} {
			if got := mayHaveOCR(kb.Content{Warnings: []string{warning}, HasOCR: hasResults}); got != hasResults {
				t.Errorf("%q, stored results %t: %t", warning, hasResults, got)
			}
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
