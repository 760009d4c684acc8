package english_test

import (
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/blevesearch/snowballstem"
	snowball "github.com/blevesearch/snowballstem/english"

	"granary.dev/granary/internal/search/english"
)

func library(word string) string {
	env := snowballstem.NewEnv(word)
	snowball.Stem(env)
	return env.Current()
}

func agree(t *testing.T, word string) {
	t.Helper()
	plain := len(word) <= 64 && strings.Trim(word, "abcdefghijklmnopqrstuvwxyz") == ""
	if got, ok := english.Stem(word); ok != plain || ok && got != library(word) {
		t.Fatalf("%q gives %q, %v; the library %q", word, got, ok, library(word))
	}
	if prefix := english.WordPrefix(library(word)); plain && !strings.HasPrefix(word, prefix) {
		t.Fatalf("%q does not begin with %q, the prefix of its stem", word, prefix)
	}
}

// Stored indexes contain the Snowball library's stems, so ours must match.
func TestC5_StemsAreThoseOfTheLibrary(t *testing.T) {
	var pieces []string
	for _, list := range [][]*snowballstem.Among{snowball.A_0, snowball.A_2, snowball.A_3, snowball.A_4, snowball.A_5, snowball.A_6,
		snowball.A_7, snowball.A_8, snowball.A_9, snowball.A_10} {
		for _, a := range list {
			pieces = append(pieces, a.Str)
		}
	}
	const letters = "abcdefghijklmnopqrstuvwxyzaeiouyy"
	r := rand.New(rand.NewPCG(1, 1))
	for range 300_000 {
		var word []byte
		for range r.IntN(7) {
			word = append(word, letters[r.IntN(len(letters))])
		}
		for range r.IntN(4) {
			piece := pieces[r.IntN(len(pieces))]
			if stem, ok := strings.CutSuffix(piece, "i"); ok && r.IntN(2) == 0 {
				piece = stem + "y"
			}
			word = append(word, piece...)
		}
		agree(t, string(word))
	}
}

func FuzzStem(f *testing.F) {
	for _, word := range []string{"", "generously", "don't", "Yes", "école", "x1", strings.Repeat("ay", 32), strings.Repeat("a", 65)} {
		f.Add(word)
	}
	f.Fuzz(agree)
}

func BenchmarkStem(b *testing.B) {
	words := strings.Fields("knowledge bases are searched by meaning and by words whose rotation generously relational")
	for name, stem := range map[string]func(string) string{"library": library, "own": func(w string) string { w, _ = english.Stem(w); return w }} {
		b.Run(name, func(b *testing.B) {
			for i := 0; b.Loop(); i++ {
				stem(words[i%len(words)])
			}
		})
	}
}
