package answering

import (
	"strings"
	"unicode"
)

// shingleRunes is the length of the pieces by which texts are compared. Unlike words, they also work for inflected
// forms and for languages without spaces.
const shingleRunes = 4

// shinglesOf returns the overlapping pieces of a folded text.
func shinglesOf(text string) (out []string) {
	runes := []rune(foldText(text))
	for at := 0; at+shingleRunes <= len(runes); at++ {
		out = append(out, string(runes[at:at+shingleRunes]))
	}
	return out
}

// foldText keeps only the letters and digits of a text, in lower case.
func foldText(text string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsLetter(r) || unicode.IsDigit(r) {
			return unicode.ToLower(r)
		}
		return -1
	}, text)
}
