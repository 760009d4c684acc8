package analysis

import (
	"slices"
	"strings"
	"unicode/utf8"
)

// These marks begin index terms. The index holds these kinds of terms, distinguished by their first byte:
//
//	stem      a word as it is spelled; each word of a text has one
//	~stem     a word with accents, folded: école is indexed as ~ecol
//	=word     the exact spelling of a word whose stemmer drops its accents
//	^word     a stop word in capitals, which is a name
//	*word     a word in lower case and unstemmed, for typo correction
//	!WORD     an acronym as it is written, such as SLA or SLAs
//	|term     the table rows that contain a term, for ranking by row
//	#hash     a whole title or defined name, for exact matches
//	:stem     a word in the name of a record's field, which alone matches no query word
//
// No token begins with such a byte.
const (
	markFolded   = '~'
	markExact    = '='
	markName     = '^'
	MarkSpelling = '*'
	MarkAcronym  = '!'
	MarkRow      = '|'
	MarkTitle    = '#'
	MarkField    = ':'
)

// FoldedShare is the weight of a match that differs from the query only in accents. Such words
// match, but the query's own spelling ranks first.
const FoldedShare = 0.8

// Form is an index term that matches a query word.
type Form struct {
	Term      string
	Share     float32   // of the word's weight
	Languages Languages // in which the word has this form; 0: all
}

// Terms returns the index terms of a word in a document. The first is its own spelling.
func (s *Stemmer) Terms(word string, stem bool) []string {
	if IsASCII(word) {
		return []string{s.Root(word, stem)}
	}
	bare := StripAccents(word)
	if bare == word {
		return []string{s.Root(word, stem)}
	}
	out := []string{s.ExactTerm(word, stem)}
	spellings := []string{
		StripAccents(s.Root(word, stem)),
		s.Root(bare, stem),
		s.Root(StripAccents(expandUmlauts(word, s.Language)), stem),
	}
	if strings.Contains(word, "æ") { // also typed as a, or as the Swedish ä
		spellings = append(spellings, s.Root(StripAccents(strings.ReplaceAll(word, "æ", "a")), stem))
	}
	for _, folded := range spellings {
		if folded = string(markFolded) + folded; !slices.Contains(out, folded) {
			out = append(out, folded)
		}
	}
	return out
}

// TermsOf returns the index terms of a token in a document.
func (s *Stemmer) TermsOf(t Token) []string {
	if t.Dense || t.Name {
		return []string{string(t.Text)}
	}
	return s.Terms(string(t.Text), t.Stem)
}

// addForms appends the terms that match a query word. The index has a Greek word's final sigma as ς,
// or as σ if it was a capital.
func (s *Stemmer) addForms(to []Form, word string, stem bool) []Form {
	if last, size := utf8.DecodeLastRuneInString(word); last == 'ς' || last == 'σ' {
		word = word[:len(word)-size]
		return s.addSpelling(s.addSpelling(to, word+"ς", stem), word+"σ", stem)
	}
	return s.addSpelling(to, word, stem)
}

func (s *Stemmer) addSpelling(to []Form, word string, stem bool) []Form {
	bare := StripAccents(word)
	if bare == word {
		root := s.Root(word, stem)
		to = AddForm(to, Form{root, 1, s.languages})
		return AddForm(to, Form{string(markFolded) + root, FoldedShare, s.languages})
	}
	folded := StripAccents(s.Root(word, stem))
	to = AddForm(to, Form{s.ExactTerm(word, stem), 1 - FoldedShare, s.languages})
	for _, term := range []string{string(markFolded) + folded, folded, s.Root(bare, stem), s.Root(StripAccents(expandUmlauts(word, s.Language)), stem)} {
		to = AddForm(to, Form{term, FoldedShare, s.languages})
	}
	return to
}

// AddForm appends f unless its term is already present.
func AddForm(to []Form, f Form) []Form {
	if at := slices.IndexFunc(to, func(o Form) bool { return o.Term == f.Term }); at >= 0 {
		to[at].Languages |= f.Languages
		return to
	}
	return append(to, f)
}

// ExactTerm returns the term of an accented word that no other spelling shares.
func (s *Stemmer) ExactTerm(word string, stem bool) string {
	root := s.Root(word, stem)
	if StripAccents(root) == root {
		return string(markExact) + word
	}
	return root
}

// Root returns the stem of word if stem is set, or else the word.
func (s *Stemmer) Root(word string, stem bool) string {
	if !stem {
		return word
	}
	return s.Stem(word)
}

// MinSpellingBytes is the length below which a word is always its own stem.
const MinSpellingBytes = 3

// TermsOfForms returns the index terms of forms.
func TermsOfForms(forms []Form) []string {
	terms := make([]string, len(forms))
	for i, f := range forms {
		terms[i] = f.Term
	}
	return terms
}
