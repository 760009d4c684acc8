package analysis

import (
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Casing is what the capital letters of a query say about one of its words.
type Casing uint8

// The casings.
const (
	// CasingUnknown is that of a word that begins a sentence, of a script without capitals, and of a query
	// that is all in lower or all in upper case.
	CasingUnknown Casing = iota
	// CasingName is that of a word with a capital that grammar does not explain.
	CasingName
	// CasingOrdinary is that of a word in lower case in a query that capitalizes others, and of the first word
	// of a sentence like "Summarize the minutes".
	CasingOrdinary
)

// writtenWord is a word of a query as it was typed.
type writtenWord struct {
	text           string
	beginsSentence bool
}

func (w writtenWord) isLowerCase() bool {
	return !strings.ContainsFunc(w.text, unicode.IsUpper) && strings.ContainsFunc(w.text, unicode.IsLower)
}

// isCapitalized reports whether the word has a capital other than the first letter of a sentence, or "I".
func (w writtenWord) isCapitalized() bool {
	_, first := utf8.DecodeRuneInString(w.text)
	if w.beginsSentence {
		return strings.ContainsFunc(w.text[first:], unicode.IsUpper)
	}
	return len(w.text) > first && strings.ContainsFunc(w.text, unicode.IsUpper)
}

// Casings returns the casing of each word of a query, keyed by the word in lower case.
func Casings(query string) map[string]Casing {
	words := writtenWords(Truncate(query))
	hasCapitalized := slices.ContainsFunc(words, writtenWord.isCapitalized)
	hasLowerCase := slices.ContainsFunc(words, writtenWord.isLowerCase)

	casings := make(map[string]Casing, len(words))
	for i, w := range words {
		key := strings.ToLower(w.text)
		isImperative := w.beginsSentence && i+1 < len(words) && followsVerbs(strings.ToLower(words[i+1].text))

		switch {
		case w.isCapitalized() && hasLowerCase:
			casings[key] = CasingName
		case casings[key] == CasingName: // one such occurrence is enough
		case w.isLowerCase() && hasCapitalized, isImperative:
			casings[key] = CasingOrdinary
		}
	}
	return casings
}

// followsVerbs reports whether an English word is common after an imperative, and rare after a name.
func followsVerbs(word string) bool {
	switch word {
	case "the", "a", "an", "this", "that", "these", "those", "all", "each", "every", "any", "some",
		"me", "my", "us", "our", "your", "his", "her", "its", "it", "their", "them", "what", "how", "why", "whether":
		return true
	}
	return false
}

func writtenWords(query string) (words []writtenWord) {
	isSeparator := func(r rune) bool { return !unicode.IsLetter(r) && !unicode.IsDigit(r) }

	beginsSentence := true
	for field := range strings.FieldsSeq(query) {
		for text := range strings.FieldsFuncSeq(field, isSeparator) {
			words = append(words, writtenWord{text, beginsSentence})
			beginsSentence = false
		}
		beginsSentence = beginsSentence || strings.ContainsAny(field[len(field)-1:], ".?!:")
	}
	return words
}
