package search

import (
	"iter"
	"slices"
	"strings"

	"granary.dev/granary/internal/domain/settings"
	"granary.dev/granary/internal/search/analysis"
)

// Synonyms are the compiled rules of the setting retrieval.synonyms. They are immutable, and apply
// to the query only, so changing them needs no reindex.
type Synonyms struct {
	byInitial map[string][]synonymSource // by the first letters of the first word

	words   []string            // of the terms that trigger a rule
	targets map[string][]string // of the rules that each of them is in
}

// synonymSource is a term that triggers a rule.
type synonymSource struct {
	text    string
	words   []analysis.Word
	targets []string
}

// maxSynonymsPerQuery bounds the alternatives that one query is expanded with.
const maxSynonymsPerQuery = 128

// NewSynonyms compiles rules. It returns nil if there are none.
func NewSynonyms(rules []settings.SynonymRule) *Synonyms {
	if len(rules) == 0 {
		return nil
	}
	s := &Synonyms{byInitial: make(map[string][]synonymSource), targets: make(map[string][]string)}
	for _, rule := range rules {
		for _, text := range rule.From {
			s.addSource(text, rule.To)
		}
	}
	return s
}

// addSource makes a term trigger a rule, however a query capitalizes it.
func (s *Synonyms) addSource(text string, targets []string) {
	readings := analysis.Readings(text)
	if len(readings[0]) == 0 {
		return
	}

	for _, words := range readings {
		key := initialOf(words[0].Text)
		s.byInitial[key] = append(s.byInitial[key], synonymSource{text, words, targets})
	}

	// A part of a name triggers nothing by itself, so only whole words are corrected and completed.
	s.addWords(readings[len(readings)-1], targets)
}

// initialOf returns the first bytes of a word, which its inflections share.
func initialOf(word string) string { return word[:min(2, len(word))] }

// synonymsOfQuery returns the synonyms of each query word. Every word of a term that occurs in the
// query, outside quotation marks, gets the term's synonyms.
func (e *expander) synonymsOfQuery() map[string][]alternative {
	if e.query.Synonyms == nil {
		return nil
	}
	_, text := analysis.CutQuotes(analysis.Truncate(e.query.Corrections.ForHighlights(e.query.Text)))

	out := e.synonymsOf(text)
	if e.query.AsYouType {
		e.addSynonymsOfCompletions(out)
	}
	return out
}

// addSynonymsOfCompletions adds the synonyms of the terms that the user may be typing: k8s for kuber.
func (e *expander) addSynonymsOfCompletions(to map[string][]alternative) {
	const maxCompletions = 8

	_, unquoted := analysis.CutQuotes(e.query.Text)
	before, typed := analysis.CutUnfinishedWord(unquoted)
	if typed == "" || !strings.HasSuffix(e.query.Text, typed) {
		return
	}

	prefix, completions := lowerCase(typed), 0
	folded := analysis.StripAccents(prefix)
	for _, completion := range e.query.Synonyms.words {
		if completion == folded || !strings.HasPrefix(completion, folded) || completions == maxCompletions {
			continue
		}
		completions++

		for word, synonyms := range e.synonymsOf(before + completion) {
			if word == completion {
				to[prefix] = append(to[prefix], synonyms...)
			} else if to[word] == nil {
				to[word] = synonyms
			}
		}
	}
}

func (e *expander) synonymsOf(text string) map[string][]alternative {
	out := make(map[string][]alternative)
	seen := make(map[[2]string]bool)
	for span, source := range e.synonymSourcesIn(text) {
		for _, target := range source.targets {
			pair := [2]string{span, target}
			if target == source.text || seen[pair] || len(seen) == maxSynonymsPerQuery {
				continue
			}

			seen[pair] = true
			e.addSynonym(out, span, target)

			// Documents may write YouTube as youtube, which has no parts.
			if len(analysis.Readings(target)) > 1 {
				e.addSynonym(out, span, strings.ToLower(target))
			}
		}
	}
	return out
}

// synonymSourcesIn yields the spans of a text that trigger a rule, each with the term that it matches.
func (e *expander) synonymSourcesIn(text string) iter.Seq2[string, synonymSource] {
	return func(yield func(string, synonymSource) bool) {
		for _, words := range analysis.Readings(text) {
			for i, word := range words {
				for _, source := range e.query.Synonyms.byInitial[initialOf(word.Text)] {
					if !e.startsWith(words[i:], source.words) {
						continue
					}
					if !yield(text[word.In.Start:words[i+len(source.words)-1].In.End], source) {
						return
					}
				}
			}
		}
	}
}

// addSynonym makes target an alternative of each word in a span of the query.
func (e *expander) addSynonym(to map[string][]alternative, span, target string) {
	languages := e.view.languagesFor(e.query.Language)
	words := analysis.AnalyzeQuery(target, languages)
	if all := analysis.AnalyzeAll(target, languages); len(all) > 1 &&
		!slices.ContainsFunc(all, func(w analysis.QueryTerm) bool { return w.Prefix }) {
		words = all // stop words count, as in "sign in"; dense scripts need their bigrams instead
	}
	a := alternative{share: synonymShare}
	if sequence := analysis.Words(target); len(sequence) > 1 ||
		len(sequence) == 1 && sequence[0].Prefix+sequence[0].Suffix != "" {
		a.phrase = target
	}
	for _, w := range words {
		if w.Derived == 0 && !w.Joint && (!w.Part || w.Stem) {
			a.words = append(a.words, e.assumedForms(w.Forms))
		}
	}
	for _, w := range (analysis.QueryOptions{KeepStopWords: true}).Analyze(span, nil) {
		to[w.Word] = append(to[w.Word], a)
	}
}

// startsWith reports whether some words begin with those of a term, in any inflection.
func (e *expander) startsWith(words, term []analysis.Word) bool {
	return len(words) >= len(term) && slices.EqualFunc(words[:len(term)], term, func(w, t analysis.Word) bool {
		return w.HasSymbolsOf(t) && e.isSameWord(w.Text, t.Text)
	})
}

// isSameWord reports whether two words are equal or have the same stem, or the first is the plural
// of the second.
func (e *expander) isSameWord(typed, word string) bool {
	if typed == word || len(word) > 2 && strings.TrimSuffix(typed, "s") == word {
		return true
	}
	if len(typed) < 3 || len(word) < 3 || typed[:3] != word[:3] {
		return false
	}

	// The texts that are read for a phrase repeat their words, and an index may have many stemmers.
	pair := [2]string{typed, word}
	isSame, known := e.sameWords[pair]
	if !known {
		isSame = slices.ContainsFunc(
			e.stemmers(),
			func(s analysis.Stemmer) bool { return s.Stem(typed) == s.Stem(word) },
		)
		put(&e.sameWords, pair, isSame)
	}
	return isSame
}
