package analysis

import (
	"math/rand/v2"
	"strings"
	"testing"

	"granary.dev/granary/internal/testkit/testsize"
)

// Otherwise a word that matched would not be highlighted.
func TestC5_TheSieveLetsAWordPassForEachOfItsTerms(t *testing.T) {
	testsize.Large(t)
	pieces := strings.Fields(
		`a b c d e g h i k l n o qu s t u y ä é ñ ß ø ı ğ ã sk ing ied ies ed ly bility ational ization ness ously
		aux eaux ement heden en ung ción mente ları ban ssa 't 7 а е ё и й ост ая ться ейш`,
	)
	r := rand.New(rand.NewPCG(3, 1))
	for code := range 26 * 26 {
		language, rounds := string([]byte{'a' + byte(code/26), 'a' + byte(code%26)}), 3000
		if stemFunc(language) == nil {
			rounds = 5
		}
		st := NewStemmer(language)
		words := Tokenizer{Emit: func(word Token) {
			for _, term := range st.Terms(string(word.Text), word.Stem) {
				s := NewPrefixFilter(language)
				s.Add(term)
				if !s.Passes(word.Text) ||
					word.Text[0]-'a' < 26 && IsASCII(string(word.Text)) && !s.mayBegin(string(word.Text)+" and more") {
					t.Fatalf("%s: %q has the term %q, and does not pass", language, word.Text, term)
				}
			}
		}}
		words.Run("dying lying skies sensibility idly went mice")
		for range rounds {
			word := ""
			for range 1 + r.IntN(4) {
				word += pieces[r.IntN(len(pieces))]
			}
			words.Run(word)
		}
	}
	s := NewPrefixFilter("en")
	if s.Add("rotat"); s.Passes([]byte("river")) || s.Passes([]byte("key")) {
		t.Error("words pass that begin otherwise")
	}
}

func TestC5_SmallLettersEndAtEveryOtherByte(t *testing.T) {
	for c := range 256 {
		for n := range 20 {
			text, want := strings.Repeat("az", 10)[:n]+string([]byte{byte(c)})+" and more", n
			if c >= 'a' && c <= 'z' {
				want++
			}
			if got := skipLowercase(text, 0); got != want {
				t.Fatalf("%q: %d, want %d", text, got, want)
			}
		}
	}
}

func TestEditDistanceCountsASwapAsOneAndIgnoresAccents_K3(t *testing.T) {
	for pair, want := range map[string]int{"form from": 1, "kitten sitting": 3, "école ecole": 0, "abcd badc": 2, "abc ": 3, "привет пирвет": 1} {
		a, b, _ := strings.Cut(pair, " ")
		if EditDistance(a, b) != want || EditDistance(b, a) != want {
			t.Errorf("%s: %d and %d, want %d", pair, EditDistance(a, b), EditDistance(b, a), want)
		}
	}
}

func TestOnlyATypoThatSeldomGivesAWordIsASlip_K3(t *testing.T) {
	for pair, want := range map[string]bool{
		"boosk books":           true,
		"subuject subject":      true,
		"cildren children":      true,
		"pasword password":      true,
		"vrus virus":            false,
		"cuñado cuando":         false,
		"contact contract":      false,
		"absorption adsorption": false,
		"caress cares":          false,
	} {
		if typed, word, _ := strings.Cut(pair, " "); IsSlip(typed, word) != want {
			t.Errorf("%s: want %v", pair, want)
		}
	}
}
