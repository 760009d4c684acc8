package highlight

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"granary.dev/granary/internal/search/analysis"
	"granary.dev/granary/internal/testkit/testsize"
)

func TestThePrefixFilterChangesNoMatch_C5(t *testing.T) {
	testsize.Large(t)
	r, matched := rand.New(rand.NewPCG(9, 1)), 0
	pieces := append(
		strings.Fields(
			`e mail Mail pod Pods HTTP WHO a I v 1 16 GB dying die use ca fé C ++ # 's - _ . / ( ) , : ' 2 ing 東`,
		),
		" ",
		" ",
		" ",
		" ",
		"\n",
		"-\n",
		"-\r\n \t",
		"\u2010\n",
		"\u00a0",
		"\u00ad",
		"\u0301",
		strings.Repeat("x", 63),
	)
	generate := func(n int) (text string) {
		for range n {
			text += pieces[r.IntN(len(pieces))]
		}
		return text
	}
	for i := range 10_000 {
		text, h, language := generate(40), New(generate(1+r.IntN(5))), []string{"en", "en", "de", ""}[i%4]
		words := h.newWordMatcher(h.wordsIn(language), language)
		got := matchesIn(&h.tokens, text, words, nil)
		words.filter = analysis.NewPrefixFilter("tr") // which passes all words
		if want := matchesIn(&h.tokens, text, words, nil); !slices.Equal(got, want) {
			t.Fatalf("%q in %q (%s): %v, want %v", h.query, text, language, got, want)
		}
		matched += len(got)
	}
	if matched < 2000 {
		t.Errorf("only %d matches were compared", matched)
	}
}
