package highlight_test

import (
	"html"
	"slices"
	"strings"
	"testing"

	"granary.dev/granary/internal/search/analysis"
	"granary.dev/granary/internal/search/highlight"
)

// snippet returns the snippet of a text for a query, with matches in brackets.
func snippet(t testing.TB, text, query, language string) string {
	t.Helper()
	marks, part := highlight.New(query).Show(text, language)
	marked := highlight.Mark(text, part, marks)
	checkMarked(t, text, part, marked)
	return html.UnescapeString(strings.NewReplacer("<mark>", "[", "</mark>", "]").Replace(marked))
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
			"[wheat] [wheat] [wheat] here. " + strings.TrimSpace(strings.Repeat("Nothing of this is asked for here. ",
				7))},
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
	if got := snippet(t, table, "oats", "en"); !strings.HasPrefix(got,
		"[oats] | 5 | Shed\nrye") || !strings.HasSuffix(got, "Hall") {
		t.Errorf("of a table: %q", got)
	}
	got := snippet(t, strings.Repeat("und so weiter ", 100)+"Hafer "+strings.Repeat("und so fort ", 100), "Hafer", "de")
	cut := slices.DeleteFunc(strings.Fields(got), func(w string) bool {
		return slices.Contains([]string{"und", "so", "weiter", "fort"}, w)
	})
	if !slices.Equal(cut, []string{"[Hafer]"}) || len(got) > highlight.SnippetWidth+2 {
		t.Errorf("of one long sentence: %q", got)
	}
	if got := snippet(t, strings.Repeat("é", 2000), "x", ""); len(got) == 0 || len(got) > 2*highlight.SnippetWidth {
		t.Errorf("of one long word: %d bytes", len(got))
	}
}

// The snippet prefers the rarest word, if weights are given.
func TestSnippetsPreferRareWords_C5(t *testing.T) {
	text := "How do I pay? How do I pay. " + strings.Repeat("Nothing of this is asked for here. ", 12) + "An invoice."
	h := highlight.New("how do I pay an invoice")
	h.Weights = map[string]float64{"pay": 1, "invoice": 3}
	if _, part := h.Show(text, "en"); part.End != len(text) {
		t.Errorf("got %q", text[part.Start:part.End])
	}
}

func TestC5_HighlightsAreTheQuerysWordsInTheirForms(t *testing.T) {
	for _, c := range []struct{ text, query, language, want string }{
		{"Harvests of wheat; the rye. Wheat's.", "harvest the wheat", "en", "Harvests|wheat|Wheat's"},
		{"use snake_case_name here", "snake_case_name", "en", "snake_case_name"},
		{"use snake_case_name here", "case", "en", "case"},
		{"粮仓保存小麦和大麦", "小麦", "zh", "小麦"},
		{"粮仓保存小麦", "保存小麦", "zh", "保存小麦"},
		{"ＷＨＥＡＴ", "wheat", "", "ＷＨＥＡＴ"},
		{"nothing", "wheat", "en", ""},
		{"nothing", "", "en", ""},
	} {
		var got []string
		marks, _ := highlight.New(c.query).Show(c.text, c.language)
		for _, r := range marks {
			got = append(got, c.text[r.Start:r.End])
		}
		if strings.Join(got, "|") != c.want {
			t.Errorf("%q in %q: %v", c.query, c.text, got)
		}
	}
}

// checkMarked checks that the HTML equals the text apart from <mark> tags, and has no other tags.
func checkMarked(t testing.TB, text string, part analysis.Range, marked string) {
	t.Helper()
	bare := strings.NewReplacer("<mark>", "", "</mark>", "").Replace(marked)
	if strings.ContainsAny(bare, "<>\"'") || html.UnescapeString(bare) != text[part.Start:part.End] {
		t.Fatalf("%q is not %q", marked, text[part.Start:part.End])
	}
}

func FuzzShow(f *testing.F) {
	f.Add("<b>wheat</b> & rye", `"wheat" 小麦`, "en")
	for _, s := range []string{"don't l'eau ''", "a_b.c__D9É", "粮", "HTTPServer\u0301 ﬁ", "ſ’s", "\xff\xfe"} {
		f.Add(s, s, "de")
	}
	f.Fuzz(func(t *testing.T, text, query, language string) {
		marks, part := highlight.New(query).Show(text, language)
		last := 0
		for _, r := range marks {
			if r.Start < last || r.End <= r.Start || r.End > len(text) {
				t.Fatalf("range %v in %d bytes", r, len(text))
			}
			last = r.End
		}
		if part.Start < 0 || part.End < part.Start || part.End > len(text) {
			t.Fatalf("passage %v of %d bytes", part, len(text))
		}
		checkMarked(t, text, part, highlight.Mark(text, part, marks))
	})
}
