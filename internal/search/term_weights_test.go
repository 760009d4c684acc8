package search_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"granary.dev/granary/internal/search"
)

const crops = "wheat rye oats barley millet maize rice spelt flax hemp lentil pea bean clover beet turnip"

func TestPassagesBeyondTheFullScoreKeepTheirOrder_K3(t *testing.T) {
	v := indexOf(t, in("en", "a", strings.Repeat(crops+" ", 4)), in("en", "b", strings.Repeat(crops+" ", 9)))
	hits := find(t, v, search.Query{Text: crops, Mode: search.ModeKeyword}).Hits
	if hits[0].DocumentID != "b" || hits[1].Score != 1 {
		t.Errorf("found %+v", hits)
	}
}

func TestARareWordOfAMailNeedNotBeACode_K3(t *testing.T) {
	docs, everyday := []search.SegmentDoc{in("en", "rare", "Replace the magnetron.")}, strings.Fields(mail)
	for i := range 400 {
		docs = append(
			docs,
			in("en", fmt.Sprint(i), strings.Join(slices.Concat(everyday, everyday)[i%len(everyday):][:20], " ")),
		)
	}
	if got := found(t, indexOf(t, docs...), mail+"Is it the magnetron?"); got[0] != "rare" {
		t.Errorf("found %v", got)
	}
}

func TestQuestionWordsOfOtherLanguagesAreNotSearched_C5(t *testing.T) {
	v := indexOf(t, in("de", "asks", "Wann kommst du?"), in("de", "answers", "Die Ernte ist im August."))
	for question, want := range map[string]string{"Wann beginnt die Ernte?": "answers", "wann": "asks"} {
		if got := found(t, v, question); !slices.Equal(got, []string{want}) {
			t.Errorf("%s: found %v", question, got)
		}
	}
}

func TestArabicIsFoundWithAndWithoutItsArticle_C5(t *testing.T) {
	const text, word = "يخزن القمح في الصومعة", "القمح"
	stemmed := in("ar", "stemmed", text)
	if got := found(t, indexOf(t, stemmed), "قمح"); len(got) != 1 {
		t.Errorf("found %v", got)
	}
	if marks := marksOf(text, "قمح", "ar"); len(marks) != 1 || text[marks[0].Start:marks[0].End] != word {
		t.Errorf("highlights %v", marks)
	}
	older := in("ar", "older", text)
	older.Chunks[0].Language = "fa" // has no stemmer: the terms are those of an older segment
	if got := found(t, indexOf(t, older, stemmed), word); len(got) != 2 {
		t.Errorf("with an older segment found %v", got)
	}
}

// Stemmers are generated code with their own index arithmetic, and documents can contain anything.
func TestAnyArabicLettersAreAWord(t *testing.T) {
	letters := []rune("الوفبكستنهميأةىـَ٣a")
	var words []string
	for i := range 6000 {
		var word []rune
		for n := i * i * i; n > 0 && len(word) <= i%8; n /= len(letters) {
			word = append(word, letters[n%len(letters)])
		}
		words = append(words, string(word))
	}
	if got := found(t, indexOf(t, in("ar", "all", strings.Join(words, " "))), words[4005]); len(got) != 1 {
		t.Errorf("found %v", got)
	}
}
