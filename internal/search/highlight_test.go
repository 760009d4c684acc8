package search_test

import (
	"slices"
	"testing"

	"granary.dev/granary/internal/search/analysis"
	"granary.dev/granary/internal/search/highlight"
)

func TestC5_TheHighlighterOfAResultMarksAsANewOneDoes(t *testing.T) {
	const text = "Keys are rotated by the WHO, see plan A. Rotating QX-7130 keys in the café, or die Häuser."
	v := texts(t, "en", text)
	for _, query := range []string{"rotating key", "the WHO and plan a", "qx-7130 cafe", `"keys are" plan`, "Haus keys"} {
		res := find(t, v, words(query))
		for _, language := range []string{"en", "de"} {
			got, _ := res.Highlighter(query).Show(text, language)
			if want := marksOf(text, query, language); len(got) == 0 || !slices.Equal(got, want) {
				t.Errorf("%s in %s: %v, want %v", query, language, got, want)
			}
		}
	}
}

// marksOf returns the ranges of text that match a query.
func marksOf(text, query, language string) []analysis.Range {
	marks, _ := highlight.New(query).Show(text, language)
	return marks
}
