package search_test

import (
	"testing"

	"granary.dev/granary/internal/search"
)

func TestAWordInBothNameAndTextDoesNotCountTwice_N7(t *testing.T) {
	named := in("en", "named", "Pump cleaning")
	named.Name = "pump.md"
	v := indexOf(t, named,
		in("en", "answer", "Pump pressure"),
		in("en", "tyres", "Tyre pressure"),
		in("en", "boiler", "Boiler pressure"),
		in("en", "office", "Office hours"),
	)

	for text, want := range map[string]string{"pump pressure": "answer", "pump": "named"} {
		q := search.Query{Text: text, Mode: search.ModeKeyword, TopN: 1, NoDocumentBoost: true}
		if got := orderOf(t, v, q); got != want {
			t.Errorf("%q finds %s, want %s", text, got, want)
		}
	}
}
