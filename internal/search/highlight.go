package search

import (
	"slices"
	"unicode/utf8"
)

// Range is a range of bytes in a text.
type Range struct{ Start, End int }

// Highlighter highlights one query in several texts: the query is analysed once
// for each language. It is not safe for concurrent use.
type Highlighter struct {
	query         string
	unquoted      string                  // the query without its quoted phrases
	phrases       []string                // normalised as phraseText
	words         map[string]*wordMatcher // by language
	unquotedWords map[string]*wordMatcher // like words, for unquoted
	hashMatchers  []*hashMatcher          // for passages

	// analysed and languages reuse the search's analysis of the query.
	analysed  []queryTerm
	languages []string

	expansions map[string][]string // see [Result.Expansions]

	// These buffers are reused for each text.
	found  []match
	parts  []Range
	tokens tokenizer

	// Weights are the weights of the query words for choosing a snippet. By default all are equal.
	Weights map[string]float64
}

// NewHighlighter returns a highlighter of query.
func NewHighlighter(query string) *Highlighter {
	h := &Highlighter{query: query, words: make(map[string]*wordMatcher), unquotedWords: make(map[string]*wordMatcher)}
	var quoted []string
	quoted, h.unquoted = cutQuotes(Truncate(query))
	for _, q := range quoted {
		h.phrases = append(h.phrases, newPhraseText(q).text)
	}
	return h
}

// Highlighter returns a highlighter of the query that this result answers.
func (r *Result) Highlighter(query string) *Highlighter {
	h := NewHighlighter(query)
	h.Weights, h.expansions = r.Weights, r.Expansions
	h.analysed, h.languages = r.words, r.languages
	return h
}

// wordsIn returns the words of the query with their forms in a language.
func (h *Highlighter) wordsIn(language string) []queryTerm {
	switch at := slices.Index(h.languages, language); {
	case at < 0:
		return analyzeQuery(h.query, []string{language})
	case len(h.languages) > 1:
		return inLanguage(h.analysed, at)
	}
	return h.analysed
}

// weightOf returns the weight of a query word.
func (h *Highlighter) weightOf(word string) float64 {
	if h.Weights == nil {
		return 1
	}
	return max(h.Weights[word], minWeight)
}

// matches returns the phrase and word matches in order. They are valid until the next call.
func (h *Highlighter) matches(text, language string) []match {
	matches := h.matchPhrases(text)
	known, analyse := h.words, h.wordsIn
	if len(matches) > 0 { // if a phrase matches, its words are highlighted only inside it
		known, analyse = h.unquotedWords, func(l string) []queryTerm { return analyzeQuery(h.unquoted, []string{l}) }
	}
	words, ok := known[language]
	if !ok {
		words = h.newWordMatcher(analyse(language), language)
		known[language] = words
	}
	matches = matchesIn(&h.tokens, text, words, matches)
	h.found = matches
	sortMatches(matches)
	return matches
}

func sortMatches(matches []match) {
	slices.SortFunc(matches, func(a, b match) int {
		if a.Start != b.Start {
			return a.Start - b.Start
		}
		return a.End - b.End
	})
}

func mergeRanges(matches []match) []Range {
	out := slices.Grow([]Range(nil), len(matches))
	for _, m := range matches {
		if n := len(out); n > 0 && m.Start <= out[n-1].End {
			out[n-1].End = max(out[n-1].End, m.End)
			continue
		}
		out = append(out, m.Range)
	}
	return out
}

// matchPhrases finds the query's phrases in text.
func (h *Highlighter) matchPhrases(text string) []match {
	out := h.found[:0]
	if len(h.phrases) == 0 {
		return out
	}
	s := newPhraseText(text)
	for i, p := range h.phrases {
		for _, r := range s.find(p) {
			out = append(out, match{Range: r, word: -1 - i, weight: phraseWeight})
		}
	}
	return out
}

// match is one occurrence of a query word.
type match struct {
	Range
	word   int // index of the query word, -1 and below for a phrase
	weight float64
}

// minWeight is the weight of words that were not searched for.
const minWeight = 0.01

// phraseWeight exceeds the weight of the rarest word.
const phraseWeight = 100

// wordMatcher matches tokens against the query words in one language.
type wordMatcher struct {
	forms    map[string]int // index term → index of the word
	prefixes map[string]int // single characters of dense scripts
	weights  []float64      // by index of the word
	filter   prefixFilter
	stemmer  *stemmer
	seen     map[string]int // token that passed the filter → index of the word, or -1
}

func (h *Highlighter) newWordMatcher(words []queryTerm, language string) *wordMatcher {
	w := &wordMatcher{forms: make(map[string]int, 2*len(words)), prefixes: make(map[string]int), seen: make(map[string]int, 4*len(words)),
		filter: newPrefixFilter(language), stemmer: newStemmer(language)}
	for i, q := range words { // first, so that a term that is also a word's own form belongs to that word
		for _, term := range h.expansions[q.word] {
			w.forms[term] = i
			w.filter.add(term)
		}
	}
	for i, q := range words {
		w.weights = append(w.weights, h.weightOf(q.word))
		for _, f := range q.forms {
			w.forms[f.term] = i
			w.filter.add(f.term)
		}
		if q.prefix {
			w.prefixes[q.word] = i
		}
	}
	for _, q := range words { // most matches are spelled as in the query
		if isASCII(q.word) {
			w.seen[q.word] = w.forms[q.forms[0].term]
		}
	}
	return w
}

// find returns the index of the query word that t matches, or -1.
func (w *wordMatcher) find(t token) int {
	for _, term := range w.stemmer.termsOf(t) {
		if word, ok := w.forms[term]; ok {
			return word
		}
	}
	return -1
}

// matchesIn appends the matches of words in text.
func matchesIn(tokens *tokenizer, text string, words *wordMatcher, out []match) []match {
	if len(words.forms) == 0 {
		return out
	}
	out = slices.Grow(out, 16)
	tokens.filter = &words.filter
	tokens.emit = func(t token) {
		if t.dense && len(words.prefixes) > 0 {
			_, size := utf8.DecodeRune(t.text)
			if word, ok := words.prefixes[string(t.text[:size])]; ok {
				_, size = utf8.DecodeRuneInString(text[t.start:])
				out = append(out, match{Range{t.start, t.start + size}, word, words.weights[word]})
				return
			}
		}
		if !words.filter.passes(t.text) {
			return
		}
		word, ok := words.seen[string(t.text)]
		if !ok {
			word = words.find(t)
			words.seen[string(t.text)] = word
		}
		if word >= 0 {
			out = append(out, match{Range{t.start, t.end}, word, words.weights[word]})
		}
	}
	tokens.run(text)
	return out
}
