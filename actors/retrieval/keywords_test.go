package retrieval_test

import (
	"strings"
	"testing"

	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

func TestACorrectedQueryIsEmbeddedHighlightedAndReported_K3(t *testing.T) {
	f := newFixture(t)
	f.enableResultCache()
	for range 3 { // searched, from the cached ranking, from the cached response
		out, err := f.trySearch("rise Overnihgt", granaryv1.SearchMode_SEARCH_MODE_HYBRID)
		if err != nil {
			t.Fatal(err)
		}
		c := out.GetCorrections()
		if len(c) != 1 || c[0].GetOriginal() != "Overnihgt" || c[0].GetCorrected() != "Overnight" ||
			out.GetCorrectedQuery() != "rise Overnight" {
			t.Errorf("reported %v and %q", c, out.GetCorrectedQuery())
		}
		if snippet := out.GetHits()[0].GetSnippetHtml(); !strings.Contains(snippet, "<mark>overnight</mark>") {
			t.Errorf("snippet %q", snippet)
		}
	}
	if f.embedded != "rise Overnight" || f.embeds != 1 {
		t.Errorf("embedded %q, %d times", f.embedded, f.embeds)
	}
}

func TestCommonWordsAreNotTyposAndToleranceCanBeDisabled_K3(t *testing.T) {
	f, mode := newFixture(t), granaryv1.SearchMode_SEARCH_MODE_KEYWORD
	f.expect("huose", mode, "pump")
	for _, word := range []string{"horse", "horses", "value", "later"} { // one edit from house, valve and water
		f.expect(word, mode)
	}
	f.settings.Retrieval.TypoTolerance = new(false)
	if out := f.expect("huose", mode); out.GetCorrectedQuery() != "" {
		t.Errorf("corrected to %q", out.GetCorrectedQuery())
	}
}

func TestSynonymsFollowTheSettingAndAreHighlighted_K3(t *testing.T) {
	f, mode := newFixture(t), granaryv1.SearchMode_SEARCH_MODE_KEYWORD
	f.settings.Retrieval.Synonyms = new("batter, dough")
	f.expect("batter", mode, "bread")
	f.settings.Retrieval.Synonyms = new("cistern => tank")
	f.expect("batter", mode)
	f.enableResultCache()
	for range 3 {
		if snippet := f.expect("cistern", mode, "pump").GetHits()[0].GetSnippetHtml(); !strings.Contains(
			snippet,
			"<mark>tank</mark>",
		) {
			t.Errorf("snippet %q", snippet)
		}
	}
}

func TestAWordThatMayBeRightStaysInTheEmbedding_K3(t *testing.T) {
	f := newFixture(t)
	f.enableResultCache()
	for range 3 {
		out, err := f.trySearch("overnighx", granaryv1.SearchMode_SEARCH_MODE_HYBRID)
		if c := out.GetCorrections(); err != nil || len(c) != 1 || !c[0].GetAdditional() || !out.GetDoubtful() {
			t.Fatalf("got %v, %v", out, err)
		}
		if snippet := out.GetHits()[0].GetSnippetHtml(); !strings.Contains(snippet, "<mark>overnight</mark>") ||
			f.embedded != "overnighx overnight" {
			t.Errorf("embedded %q, and the snippet is %q", f.embedded, snippet)
		}
	}
}
