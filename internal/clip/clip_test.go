package clip

import (
	"testing"
	"unicode/utf8"
)

func TestExamples(t *testing.T) {
	for _, c := range [][2]string{
		{Bytes("Grüße", 7), "Grüße"}, {Bytes("Grüße", 5), "Grü"}, {Bytes("Grüße", -1), ""},
		{Middle("abcdefgh", 8, "-"), "abcdefgh"}, {Middle("abcdefgh", 6, "-"), "abc-gh"}, {Middle("abcdefgh", 2, "…"), "ab"},
		{Runes("Grüße", 5), "Grüße"}, {Runes("Grüße", 4), "Grü…"}, {Runes("Grüße", 1), "…"},
	} {
		if c[0] != c[1] {
			t.Errorf("got %q, want %q", c[0], c[1])
		}
	}
}

func TestEveryLimitIsKeptWithWholeCharacters(t *testing.T) {
	const text = "a€🌾ü b🌾€"
	for n := range len(text) + 1 {
		for _, got := range []string{Bytes(text, n), Middle(text, n, "…")} {
			if len(got) > n || !utf8.ValidString(got) {
				t.Errorf("limit %d: %q", n, got)
			}
		}
	}
}
