package analysis

import (
	"strings"
	"unicode"
	"unicode/utf8"
)

// minUnfinishedLetters is the length from which a word is completed. One letter says too little.
const minUnfinishedLetters = 2

// CutUnfinishedWord splits a query before the word that it ends with, which the user may still be typing. The word
// is "" if the query ends with anything else, such as a space, a number or a script without spaces.
func CutUnfinishedWord(query string) (before, word string) {
	before = strings.TrimRightFunc(query, func(r rune) bool {
		class := classOf(r)
		return class == classWord || class == classDigit
	})
	word = query[len(before):]

	isWord := utf8.RuneCountInString(word) >= minUnfinishedLetters && strings.ContainsFunc(word, unicode.IsLetter)
	if !isWord || len(word) > maxTypoBytes || len(query) > MaxQueryBytes {
		return query, ""
	}

	return before, word
}
