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

// UnfinishedWords returns the prefixes that a query which is being typed ends with, as [FoldPrefix] writes them.
// A compound has several: wh1000 and 1000 for WH-1000.
func UnfinishedWords(query string) (prefixes []string) {
	for _, w := range (QueryOptions{Typing: true}).readQuery(query, nil, false).words {
		if w.Unfinished {
			prefixes = append(prefixes, FoldPrefix(w.Word))
		}
	}
	return prefixes
}

// FoldPrefix returns a lower-case word without accents. It folds each letter by itself, so that the result for a
// prefix is a prefix of the result for its word.
func FoldPrefix(word string) string {
	if IsASCII(word) {
		return word
	}

	var folded strings.Builder
	for _, letter := range word {
		folded.WriteString(FoldSigma(StripAccents(string(letter))))
	}
	return folded.String()
}

// StartsJoinedWords reports whether a prefix is long enough to match across a hyphen, as tsh does in T-shirt.
func StartsJoinedWords(prefix string) bool {
	const minLetters = 3
	return utf8.RuneCountInString(prefix) >= minLetters
}

// HasWordStarting reports whether a text has a prefix at its start, or where a word may begin. In a script without
// spaces, that is anywhere.
func HasWordStarting(text, prefix string) bool {
	inWord := false
	for at, r := range text {
		class := classOf(r)
		isLetter := class == classWord || class == classDigit
		if (!inWord || !isLetter) && hasLoosePrefix(text[at:], prefix) {
			return true
		}
		inWord = isLetter
	}
	return false
}

// hasLoosePrefix is [strings.HasPrefix], but lets the user leave out or replace the separators of a name: loreal for
// L'Oreal, "saint ex" for Saint-Exupery. Other signs count, as in C#, and so do all in a prefix with digits.
func hasLoosePrefix(text, prefix string) bool {
	const separators = " .-'’"
	if strings.HasPrefix(text, prefix) {
		return true
	}
	if strings.ContainsFunc(prefix, unicode.IsDigit) || strings.Trim(prefix, separators) == "" {
		return false
	}

	for _, typed := range prefix {
		rest := strings.TrimLeft(text, separators)
		if strings.ContainsRune(separators, typed) {
			if isWordEnd := rest == "" || rest != text; !isWordEnd {
				return false
			}
			continue
		}

		r, size := utf8.DecodeRuneInString(rest)
		if r != typed {
			return false
		}
		text = rest[size:]
	}
	return true
}
