package pagetext

import (
	"strings"

	"golang.org/x/text/unicode/norm"

	"granary.dev/granary/internal/lazyregexp"
)

// word matches a number with its separators, a character of a script without spaces, or a run of letters.
var word = lazyregexp.New(`\d+(?:[.,]\d+)*|[\p{Han}\p{Hiragana}\p{Katakana}\p{Thai}]|[^\PL\p{Han}]+`)

func wordsOf(text string) []string {
	return word.FindAllString(strings.ToLower(norm.NFKC.String(text)), -1)
}

// isNumber is false for a single digit, which is more often the mark of a note or of a list item than a value.
func isNumber(word string) bool { return len(word) > 1 && word[0] >= '0' && word[0] <= '9' }

// bag counts words.
type bag map[string]int

func bagOf(words []string) bag {
	b := bag{}
	for _, w := range words {
		b[w]++
	}
	return b
}

// phrasesOf returns all runs of a number of words.
func phrasesOf(words []string, length int) (phrases []string) {
	for i := length; i <= len(words); i++ {
		phrases = append(phrases, strings.Join(words[i-length:i], " "))
	}
	return phrases
}

// without returns the words that b has more often than other.
func (b bag) without(other bag) bag {
	rest := bag{}
	for w, n := range b {
		if n > other[w] {
			rest[w] = n - other[w]
		}
	}
	return rest
}

// size counts all words, and the numbers among them.
func (b bag) size() (words, numbers int) {
	for w, n := range b {
		words += n
		if isNumber(w) {
			numbers += n
		}
	}
	return words, numbers
}
