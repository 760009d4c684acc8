package search

import (
	"slices"
	"strings"

	"granary.dev/granary/internal/search/analysis"
)

// A ranking needs no sharp line between documents that match and those that do not, but a total does. A word
// matches wherever keyword search would score it: with its inflections, synonyms and corrections, in any chunk of
// a document or in its name.

// wordMatcher is the stage that finds the documents with the words of an [expansion], for totals and counts.
type wordMatcher struct {
	*scope
	expansion *expansion
	words     map[string]bool         // that the query is searched by; stop words usually are not
	found     map[string]documentSets // by word
}

func newWordMatcher(sc *scope, expanded *expansion) *wordMatcher {
	m := &wordMatcher{
		scope:     sc,
		expansion: expanded,
		words:     make(map[string]bool),
		found:     make(map[string]documentSets),
	}
	for _, w := range expanded.words {
		m.words[w.Word] = true
	}
	return m
}

// match returns the documents that have all words of the query, and those that have any.
func (m *wordMatcher) match() (all, some documentSets) {
	some = m.view.noDocuments()

	seen := make(map[string]bool)
	for field := range strings.FieldsSeq(analysis.Truncate(m.query.Text)) {
		if seen[field] {
			continue
		}
		seen[field] = true

		for _, docs := range m.requirements(field) {
			if all == nil {
				all = docs.clone()
			}
			all.intersect(docs)
			some.add(docs)
		}
	}

	if all == nil { // the query has no words
		all = m.view.noDocuments()
	}
	return all, some
}

// requirements returns the documents for each word in a piece of the query between spaces. The analyzer also makes
// other spellings of these words, which are alternatives and not further requirements.
func (m *wordMatcher) requirements(field string) (out []documentSets) {
	options := m.query.wordOptions()
	options.Typing = options.Typing && strings.HasSuffix(m.query.Text, field)
	tokens := options.Analyze(field, nil)
	tokens = slices.DeleteFunc(tokens, func(t analysis.QueryTerm) bool { return !m.words[t.Word] })

	var (
		joined   string       // the current compound as one word: wifi for wi-fi
		compound documentSets // with that word
	)
	for i, t := range tokens {
		hasPieces := t.Derived == 0 && i+1 < len(tokens) && tokens[i+1].Derived == analysis.DerivedPiece

		switch {
		case t.Derived != 0:
			continue
		case hasPieces: // see [expander.codeAlternatives]
		case t.Whole:
			if !strings.Contains(joined, t.Word) { // otherwise it is two parts of the current one
				joined = t.Word
				compound = m.withWord(t.Word)
			}
			continue
		}

		docs := m.withWordOrAlternative(t.Word)
		if !t.Part {
			compound = nil
		}
		if compound != nil {
			docs.add(compound)
		}
		out = append(out, docs)
	}

	if len(out) == 0 && compound != nil { // its parts are stop words: to-do
		out = append(out, compound)
	}
	return out
}

// withWordOrAlternative returns, as new sets, the documents with a word, its correction or both halves of it.
func (m *wordMatcher) withWordOrAlternative(word string) documentSets {
	docs := m.withWord(word).clone()
	for _, c := range m.query.Corrections {
		if lowerCase(c.Original) == word {
			docs.add(m.withWord(lowerCase(c.Corrected)))
		}
	}

	for _, halves := range m.expansion.halves[word] {
		docs.add(m.withTerm(halves[0]).intersect(m.withTerm(halves[1])))
	}
	return docs
}

func (m *wordMatcher) term(word string) *wordTerm {
	at := slices.IndexFunc(m.expansion.terms, func(t wordTerm) bool { return t.Word == word })
	if at < 0 {
		return nil
	}
	return &m.expansion.terms[at]
}

// withWord returns the documents that have a word in an allowed chunk. The sets must not be modified.
func (m *wordMatcher) withWord(word string) documentSets {
	t := m.term(word)
	if t == nil {
		t = new(wordTerm) // all words that no document has share one entry
	}
	if m.found[t.Word] == nil {
		m.found[t.Word] = m.withTerm(*t)
	}
	return m.found[t.Word]
}

func (m *wordMatcher) withTerm(t wordTerm) documentSets {
	segs := m.view.segs
	docs := make(documentSets, len(segs))
	for i := range segs {
		chunks := segs[i].withAll(i, []wordTerm{t})
		if m.allowed[i] != nil {
			chunks.intersect(m.allowed[i])
		}
		docs[i] = segs[i].seg.documentsWith(chunks)
	}
	return docs
}
