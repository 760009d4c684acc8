package highlight

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"granary.dev/granary/internal/search/analysis"
	"granary.dev/granary/internal/testkit/testsize"
)

// wordy has words of several languages, with accents, compounds, names and the ends of sentences.
func wordy(r *rand.Rand, n int) string {
	pieces := strings.Fields(
		`key keys rotate Rotating the WHO who a A café cafe Häuser haus hause straße strasse QX-7130 qx 7130 e-mail email
		fooBar bar don't ключ ключи ёлка елка الكتاب كتاب evleri ev 2024-01-03 v1.2 C++ naïve naive`,
	)
	var b strings.Builder
	for range n {
		b.WriteString(pieces[r.IntN(len(pieces))] + []string{" ", " ", " ", " ", ", ", ". ", ".\n\n", "\n"}[r.IntN(8)])
	}
	return b.String()
}

func TestC5_APassageIsShownAsItsTextIs(t *testing.T) {
	testsize.Large(t)
	r := rand.New(rand.NewPCG(5, 1))
	languages, marked := []string{"", "ar", "de", "en", "pl", "ru", "tr"}, 0
	for i := range 1500 {
		text, language, query := wordy(r, 1+r.IntN(150)), languages[r.IntN(len(languages))], wordy(r, 1+r.IntN(6))
		if i%10 == 0 {
			query += `"the keys"`
		}
		alone, found, searched := New(query), New(query), languages[:1+r.IntN(len(languages))]
		alone.Weights = map[string]float64{"keys": 2, "café": 3}
		found.Weights = alone.Weights
		found.Reuse(analysis.AnalyzeQuery(query, searched), searched)
		want, wantPart := alone.Show(text, language)
		marked += len(want)
		if got, part := found.Show(text, language); !slices.Equal(got, want) || part != wantPart {
			t.Fatalf("%q in %q (%s), by the words of a search: %v %v, want %v %v",
				query, text, language, got, part, want, wantPart)
		}
		if got, part := found.ShowPassage(NewPassage(text, language)); !slices.Equal(got, want) || part != wantPart {
			t.Fatalf("%q in %q (%s), as a passage: %v %v, want %v %v", query, text, language, got, part, want, wantPart)
		}
	}
	if marked < 5000 {
		t.Errorf("only %d marks were compared", marked)
	}
	for _, text := range []string{"keys 東京都", "keys ☂", strings.Repeat("keys ", 14_000)} {
		if NewPassage(text, "en") != nil {
			t.Errorf("a passage is made of %.20q", text)
		}
	}
}
