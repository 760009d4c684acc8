package search

import "slices"

// The index holds four kinds of terms, told apart by their first byte:
//
//	stem    a word as it is spelled; each word of a text has one
//	~stem   a word with accents, without them: school holds école as ~ecol
//	=word   a word whose accents its stemmer drops, as it is spelled
//	^word   a stop word in capitals, which is a name
//
// No token begins with such a byte.
const (
	markFolded  = '~'
	markSpelled = '='
	markName    = '^'
)

// Words that differ in accents only are one word, and those spelled as in the query
// come first: the rest of them counts this much.
const foldedShare = 0.8

// form is a term by which a word of a query is found.
type form struct {
	term  string
	share float32 // of the word's weight
	of    uint32  // a bit for each language of the query in which the word has this form; 0: all
}

// terms returns the index terms of a word of a text. The first is its own spelling.
func (s *stemmer) terms(word string, stem bool) []string {
	if ascii(word) {
		return []string{s.root(word, stem)}
	}
	bare := unaccented(word)
	if bare == word {
		return []string{s.root(word, stem)}
	}
	out := []string{s.spelled(word, stem)}
	for _, folded := range []string{
		unaccented(s.root(word, stem)), s.root(bare, stem), s.root(unaccented(spelledOut(word, s.language)), stem),
	} {
		if folded = string(markFolded) + folded; !slices.Contains(out, folded) {
			out = append(out, folded)
		}
	}
	return out
}

// termsOf returns the index terms of a token of a text.
func (s *stemmer) termsOf(t token) []string {
	if t.dense || t.name {
		return []string{string(t.text)}
	}
	return s.terms(string(t.text), t.stem)
}

// addForms adds the terms that a word of a query is found by.
func (s *stemmer) addForms(to []form, word string, stem bool) []form {
	bare := unaccented(word)
	if bare == word {
		root := s.root(word, stem)
		return addForm(addForm(to, form{root, 1, s.bits}), form{string(markFolded) + root, foldedShare, s.bits})
	}
	folded := unaccented(s.root(word, stem))
	to = addForm(to, form{s.spelled(word, stem), 1 - foldedShare, s.bits})
	for _, term := range []string{string(markFolded) + folded, folded, s.root(bare, stem), s.root(unaccented(spelledOut(word, s.language)), stem)} {
		to = addForm(to, form{term, foldedShare, s.bits})
	}
	return to
}

// addForm adds f unless its term is there.
func addForm(to []form, f form) []form {
	if at := slices.IndexFunc(to, func(o form) bool { return o.term == f.term }); at >= 0 {
		to[at].of |= f.of
		return to
	}
	return append(to, f)
}

// spelled is the term of a word with accents that no other spelling has.
func (s *stemmer) spelled(word string, stem bool) string {
	root := s.root(word, stem)
	if unaccented(root) == root {
		return string(markSpelled) + word
	}
	return root
}

func (s *stemmer) root(word string, stem bool) string {
	if !stem {
		return word
	}
	return s.stem(word)
}
