package search_test

import (
	"testing"

	"granary.dev/granary/internal/search"
)

func TestAFacetValueIsFoundWithoutItsPunctuation_L7(t *testing.T) {
	var docs []search.SegmentDoc
	for _, value := range []string{"Saint-Exupéry", "L'Oréal", "J.K. Rowling", "C#", "C++", "1.5", "15"} {
		docs = append(docs, product(value, "", "Item", "by", value))
	}
	v := indexOf(t, docs...)

	for typed, want := range map[string]int{
		"saint ex": 1, "l’or": 1, "loreal": 1, "jk": 1, "j. k. row": 1, "rowling ": 1,
		"row ": 0, "c#": 1, "15": 1,
	} {
		q := search.FacetQuery{Fields: facetFields("metadata.by"), MaxValues: 9, ValuePrefix: typed}
		if got := v.Facets(q).Facets[0].Values; len(got) != want {
			t.Errorf("%q lists %v", typed, got)
		}
	}
}

func TestTheWholeValueOfANamedFieldRanksFirst_L7(t *testing.T) {
	s := newShelf(t,
		product("dance", "en", "Shoe", "size", "42.5"),
		product("trail", "en", "Light trail shoe", "size", "42"),
		product("court", "en", "Court shoe", "size", "39"),
	)
	if got := find(t, s.view, s.query("shoe size 42")).Hits[0].DocumentID; got != "trail" {
		t.Errorf("the first hit is %s", got)
	}
}

func TestAnUnfinishedWordThatMakesSenseIsNotCorrected_K3(t *testing.T) {
	s := newShelf(t,
		product("a", "en", "Ace in a hole"),
		product("b", "en", "The holiday"),
		product("c", "en", "SDHC card"),
	)
	for typed, want := range map[string]int{"the hole*": 0, "sdxc*": 0, "the holu*": 1} {
		if got := s.corrected(typed, search.ModeKeyword).Corrections; len(got) != want {
			t.Errorf("%q has the corrections %v", typed, got)
		}
	}
}
