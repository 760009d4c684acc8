package usemulti

import (
	"bytes"
	"strings"
	"unicode"
	"unicode/utf8"

	"granary.dev/granary/internal/pipeline/embed/packed"
)

// Lexicon knows the common words of the model's 16 languages: those that have a token of their own.
// It reads the vocabulary in place, and is safe for concurrent use.
type Lexicon struct{ pieces trie }

// NewLexicon returns the lexicon without loading the model.
func NewLexicon() Lexicon {
	r := &reader{packed.Reader{Rest: bytes.TrimPrefix(weights, []byte(magic)), Damaged: ErrWeights}}
	return Lexicon{r.tokenizer().pieces}
}

// inflections are the regular English endings, each with what it replaces.
var inflections = [...][2]string{
	{"s", ""},
	{"ies", "y"},
	{"ed", ""},
	{"ed", "e"},
	{"ing", ""},
	{"ing", "e"},
	{"ly", ""},
	{"er", ""},
	{"ers", ""},
}

// Contains reports whether a lower-case word is common, or a regular inflection of a common word.
func (l Lexicon) Contains(word string) bool {
	const minBase = 4
	if l.hasWord(word) {
		return true
	}
	for _, ending := range inflections {
		if base, ok := strings.CutSuffix(word, ending[0]); ok && len(base+ending[1]) >= minBase &&
			l.hasWord(base+ending[1]) {
			return true
		}
	}
	return false
}

func (l Lexicon) hasWord(word string) bool {
	first, size := utf8.DecodeRuneInString(word)
	return l.hasPiece(wordMark+word) || l.hasPiece(wordMark+string(unicode.ToUpper(first))+word[size:])
}

func (l Lexicon) hasPiece(piece string) bool {
	at, token := l.pieces.root(), int32(-1)
	for i := 0; i < len(piece) && at != noPosition; i++ {
		at, token = l.pieces.step(at, piece[i])
	}
	return token >= 0
}
