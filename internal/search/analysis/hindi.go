package analysis

import (
	"strings"
	"unicode/utf8"
)

// hindiEndings are the endings of Hindi nouns and adjectives by number, gender and case, longest first.
var hindiEndings = [...]string{
	"ियों", "ियाँ", "ियां", "इयों", "इयाँ", "इयां", "ाओं",
	"ाएँ", "ाएं", "ायें", "ुओं", "ुएँ", "ुएं", "यों", "ओं",
	"एँ", "एं", "ों", "ें", "ाँ", "ां", "या", "ये", "ा", "े", "ी", "ि",
	"ु", "ू", "ई", "ए",
}

// hindiStems returns the word and what remains of it without each ending that it has.
func hindiStems(word string) []string {
	stems := []string{word}
	for _, ending := range hindiEndings {
		if stem, ok := strings.CutSuffix(word, ending); ok && utf8.RuneCountInString(stem) > 1 {
			stems = append(stems, stem)
		}
	}
	return stems
}

// HindiInflections returns the words that differ from a word in Devanagari only by their ending.
func HindiInflections(word string) (words []string) {
	if first, _ := utf8.DecodeRuneInString(word); first < 0x0900 || first > 0x097F {
		return nil
	}
	for _, stem := range hindiStems(word) {
		for _, ending := range append(hindiEndings[:], "") {
			if other := stem + ending; other != word {
				words = append(words, other)
			}
		}
	}
	return words
}
