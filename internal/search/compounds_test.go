package search_test

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"

	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/search"
)

func TestShortEnglishNamesMatchOnlyByRealParts_K3(t *testing.T) {
	v := catalog(
		t,
		"Oak table",
		"Portable speaker",
		"Vegetable peeler",
		"Mountable shelf",
		"Wheel bearing",
		"Earrings",
		"Raincoat",
		"Football",
		"Kaffeemaschine",
		"Waschmaschine A",
		"The North Regenjacke",
		"Dichtungsring",
		"Kindergarten",
		"Eettafel",
		"Skrivbord", "Printing paper",
		"The Boxcar Children", "The portable radio",
	)

	for query, want := range map[string]string{
		"table":       "#Oak table",
		"comfortable": "",
		"ring":        "#Dichtungsring #Earrings",
		"port":        "",
		"print":       "#Printing paper",
		"child":       "#The Boxcar Children",
		"coat":        "#Raincoat",
		"ball":        "#Football",
		"maschine":    "#Kaffeemaschine #Waschmaschine A",
		"jacke":       "#The North Regenjacke",
		"garten":      "#Kindergarten",
		"tafel":       "#Eettafel",
		"bord":        "#Skrivbord",
	} {
		if got := strings.Join(slices.Sorted(slices.Values(found(t, v, query))), " "); got != want {
			t.Errorf("%s finds %q, want %q", query, got, want)
		}
	}

	// The language of a record is often detected wrongly.
	if got := found(t, indexOf(t, product("a", "da", "Portable speaker")), "table"); len(got) > 0 {
		t.Errorf("table finds %q", got)
	}
}

func TestTheLastPartOfACompoundMayHaveAnyInflection_K3(t *testing.T) {
	expectFirst(t, "fi", map[string][]string{"talo": {"kerrostalossa"}})
	expectFirst(t, "de", map[string][]string{"Frist": {"langfristig"}, "Pflicht": {"steuerpflichtig"}})
	expectNone(t, "de", map[string]string{"Zeit": "Die Tageszeitung", "Sicht": "Sei vorsichtig"})
}

func TestAWordFindsAndHighlightsAllItsCompounds_K3(t *testing.T) {
	var list []string
	for i := range 300 {
		list = append(list, fmt.Sprintf("Ba%c%cofrist", 'a'+i/26, 'a'+i%26))
	}
	v := texts(t, "de", append(list, "Die Zahlungsfrist endet")...)

	page, _ := searchPage(t, v, words("Frist endet"), search.PageQuery{Matching: search.MatchAllWords, Limit: 1})
	for _, res := range []search.Result{find(t, v, words("Frist endet")), page} {
		if marks := res.Highlighter("Frist endet").Marks(res.Hits[0].DocumentID, "de"); len(marks) != 2 {
			t.Errorf("%q has the highlights %v", res.Hits[0].DocumentID, marks)
		}
	}
}

func TestReadersWhoShareCompoundsDoNotAffectEachOther_INV17(t *testing.T) {
	// The first reader sees no chunk with the word itself, and fills the caches. The two compounds of "c" and "d"
	// have the same stem.
	var docs []search.SegmentDoc
	for group, text := range map[string]string{
		"a": "Arbeitszeit", "b": "Zeit und Ferienzeit", "c": "Die Tageszeitung", "d": "Zu jeder Tageszeit",
	} {
		for i := range 70 {
			docs = append(docs, in("de", fmt.Sprint(group, i), text))
		}
	}
	whole := indexOf(t, docs...)

	for _, groups := range []string{"ac", "b", "c", "abcd", "ad"} {
		isVisible := func(id string) bool { return strings.Contains(groups, id[:1]) }
		rules := map[bool]*kb.AccessRule{false: new(kb.AccessRule)}
		restricted := whole.Restrict(new(search.AccessCache), search.Reader{
			RuleOf: func(id string) (*kb.AccessRule, bool) { return rules[isVisible(id)], true },
			Allows: func(rule *kb.AccessRule) bool { return rule == nil },
		})
		alone := indexOf(
			t,
			slices.DeleteFunc(slices.Clone(docs), func(d search.SegmentDoc) bool { return !isVisible(d.ID) })...)

		for _, q := range []search.Query{words("Zeit"), typing("zeit")} {
			if got, want := rankingOf(t, restricted, q), rankingOf(t, alone, q); !slices.Equal(got, want) {
				t.Errorf("reader of %s:\ngot  %v\nwant %v", groups, got, want)
			}
			if got, want := find(
				t,
				restricted,
				q,
			).Expansions, find(
				t,
				alone,
				q,
			).Expansions; !reflect.DeepEqual(
				got,
				want,
			) {
				t.Errorf("reader of %s highlights %v, want %v", groups, got, want)
			}
		}
	}
}
