package search

import (
	"slices"
	"unicode/utf8"
)

// The index holds these kinds of terms, distinguished by their first byte:
//
//	stem      a word as it is spelled; each word of a text has one
//	~stem     a word with accents, folded: école is indexed as ~ecol
//	=word     the exact spelling of a word whose stemmer drops its accents
//	^word     a stop word in capitals, which is a name
//	*word     a word in lower case and unstemmed, see spellings.go
//	!WORD     an acronym as it is written, such as SLA or SLAs
//	|term     the table rows that contain a term, see rows_build.go
//
// No token begins with such a byte.
const (
	markFolded   = '~'
	markExact    = '='
	markName     = '^'
	markSpelling = '*'
	markAcronym  = '!'
	markRow      = '|'
)

// foldedShare is the weight of a match that differs from the query only in accents. Such words
// match, but the query's own spelling ranks first.
const foldedShare = 0.8

// form is an index term that matches a query word.
type form struct {
	term      string
	share     float32 // of the word's weight
	languages uint32  // a bit for each query language in which the word has this form; 0: all
}

// terms returns the index terms of a word in a document. The first is its own spelling.
func (s *stemmer) terms(word string, stem bool) []string {
	if isASCII(word) {
		return []string{s.root(word, stem)}
	}
	bare := stripAccents(word)
	if bare == word {
		return []string{s.root(word, stem)}
	}
	out := []string{s.exactTerm(word, stem)}
	for _, folded := range []string{
		stripAccents(s.root(word, stem)), s.root(bare, stem), s.root(stripAccents(expandUmlauts(word, s.language)), stem),
	} {
		if folded = string(markFolded) + folded; !slices.Contains(out, folded) {
			out = append(out, folded)
		}
	}
	return out
}

// termsOf returns the index terms of a token in a document.
func (s *stemmer) termsOf(t token) []string {
	if t.dense || t.name {
		return []string{string(t.text)}
	}
	return s.terms(string(t.text), t.stem)
}

// addForms appends the terms that match a query word. The index has a Greek word's final sigma as ς,
// or as σ if it was a capital.
func (s *stemmer) addForms(to []form, word string, stem bool) []form {
	if last, size := utf8.DecodeLastRuneInString(word); last == 'ς' || last == 'σ' {
		word = word[:len(word)-size]
		return s.addSpelling(s.addSpelling(to, word+"ς", stem), word+"σ", stem)
	}
	return s.addSpelling(to, word, stem)
}

func (s *stemmer) addSpelling(to []form, word string, stem bool) []form {
	bare := stripAccents(word)
	if bare == word {
		root := s.root(word, stem)
		return addForm(addForm(to, form{root, 1, s.bits}), form{string(markFolded) + root, foldedShare, s.bits})
	}
	folded := stripAccents(s.root(word, stem))
	to = addForm(to, form{s.exactTerm(word, stem), 1 - foldedShare, s.bits})
	for _, term := range []string{string(markFolded) + folded, folded, s.root(bare, stem), s.root(stripAccents(expandUmlauts(word, s.language)), stem)} {
		to = addForm(to, form{term, foldedShare, s.bits})
	}
	return to
}

// addForm appends f unless its term is already present.
func addForm(to []form, f form) []form {
	if at := slices.IndexFunc(to, func(o form) bool { return o.term == f.term }); at >= 0 {
		to[at].languages |= f.languages
		return to
	}
	return append(to, f)
}

// exactTerm returns the term of an accented word that no other spelling shares.
func (s *stemmer) exactTerm(word string, stem bool) string {
	root := s.root(word, stem)
	if stripAccents(root) == root {
		return string(markExact) + word
	}
	return root
}

func (s *stemmer) root(word string, stem bool) string {
	if !stem {
		return word
	}
	return s.stem(word)
}
