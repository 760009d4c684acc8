package search_test

import (
	"html"
	"slices"
	"strings"
	"testing"

	"granary.dev/granary/internal/search"
)

// snippet is what of a text is shown for a query, with brackets around what matched.
func snippet(t testing.TB, text, query, language string) string {
	t.Helper()
	marks, part := search.NewHighlighter(query).Show(text, language)
	marked := search.Mark(text, part, marks)
	checkMarked(t, text, part, marked)
	return html.UnescapeString(strings.NewReplacer("<mark>", "[", "</mark>", "]").Replace(marked))
}

// checkMarked checks that without its marks HTML is the text, and that it has no other
// tags.
func checkMarked(t testing.TB, text string, part search.Range, marked string) {
	t.Helper()
	bare := strings.NewReplacer("<mark>", "", "</mark>", "").Replace(marked)
	if strings.ContainsAny(bare, "<>\"'") || html.UnescapeString(bare) != text[part.Start:part.End] {
		t.Fatalf("%q is not %q", marked, text[part.Start:part.End])
	}
}

func TestSnippetsAreWholeSentencesWithWhatMatched_C5(t *testing.T) {
	filler := strings.Repeat("Nothing of this is asked for here. ", 12)
	for _, c := range []struct{ name, text, query, language, want string }{
		{"short", "Keep it dry.", "wheat", "en", "Keep it dry."},
		{"in the middle", filler + "The rye grows. " + filler, "rye", "en",
			"The [rye] grows. " + strings.TrimSpace(strings.Repeat("Nothing of this is asked for here. ", 8))},
		{"the most words", "The wheat. " + filler + "The rye and the wheat.", "wheat rye", "en",
			strings.Repeat("Nothing of this is asked for here. ", 7) + "The [rye] and the [wheat]."},
		{"far apart", strings.Repeat("wheat ", 3) + "here. " + filler, "wheat", "en",
			"[wheat] [wheat] [wheat] here. " + strings.TrimSpace(strings.Repeat("Nothing of this is asked for here. ", 7))},
		{"ideographs", strings.Repeat("这里什么也没有。", 40) + "粮仓保存小麦。", "小麦", "zh",
			strings.Repeat("这里什么也没有。", 17) + "粮仓保存[小麦]。"},
		{"HTML", "<b>wheat</b> & <mark>rye</mark>", "wheat", "en", "<b>[wheat]</b> & <mark>rye</mark>"},
		{"phrase", "Fixed and term. " + filler + "A fixed term ends.", `"fixed term"`, "en",
			strings.Repeat("Nothing of this is asked for here. ", 8) + "A [fixed term] ends."},
		{"nothing", "", "wheat", "en", ""},
	} {
		if got := snippet(t, c.text, c.query, c.language); got != c.want {
			t.Errorf("%s: %q, want %q", c.name, got, c.want)
		}
	}
}

func TestSnippetsOfEndlessSentencesAreCutBetweenWords_C5(t *testing.T) {
	table := strings.Repeat("rye | 4 | Hall\n", 60) + "oats | 5 | Shed\n" + strings.Repeat("rye | 4 | Hall\n", 60)
	if got := snippet(t, table, "oats", "en"); !strings.HasPrefix(got, "[oats] | 5 | Shed\nrye") || !strings.HasSuffix(got, "Hall") {
		t.Errorf("of a table: %q", got)
	}
	got := snippet(t, strings.Repeat("und so weiter ", 100)+"Hafer "+strings.Repeat("und so fort ", 100), "Hafer", "de")
	cut := slices.DeleteFunc(strings.Fields(got), func(w string) bool { return slices.Contains([]string{"und", "so", "weiter", "fort"}, w) })
	if !slices.Equal(cut, []string{"[Hafer]"}) || len(got) > search.SnippetWidth+2 {
		t.Errorf("of one long sentence: %q", got)
	}
	if got := snippet(t, strings.Repeat("é", 2000), "x", ""); len(got) == 0 || len(got) > 2*search.SnippetWidth {
		t.Errorf("of one long word: %d bytes", len(got))
	}
}

// The rarest word tells most, if its weight is known.
func TestSnippetsPreferRareWords_C5(t *testing.T) {
	text := "How do I pay? How do I pay. " + strings.Repeat("Nothing of this is asked for here. ", 12) + "An invoice."
	h := search.NewHighlighter("how do I pay an invoice")
	h.Weights = map[string]float64{"pay": 1, "invoice": 3}
	if _, part := h.Show(text, "en"); part.End != len(text) {
		t.Errorf("got %q", text[part.Start:part.End])
	}
}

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
func marksOf(text, query, language string) []search.Range {
	marks, _ := search.NewHighlighter(query).Show(text, language)
	return marks
}
