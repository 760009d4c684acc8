package search

import (
	"slices"
	"unicode/utf8"
)

// Range is a range of bytes in a text.
type Range struct{ Start, End int }

// Highlight returns where text has the words of query, merged and in order.
// language is that of text; query words are compared in the form they have in
// that language.
func Highlight(text, query, language string) []Range {
	return NewHighlighter(query).Highlight(text, language)
}

// Highlighter highlights one query in several texts: the query is analysed once
// for each language. It is not safe for concurrent use.
type Highlighter struct {
	query   string
	rest    string             // outside quotation marks
	phrases []string           // inside, as spelt
	words   map[string]*wanted // by language
	others  map[string]*wanted // of them, those outside quotation marks
	hashed  []*hashed          // for passages

	// What a search made of the query.
	analysed  []queryTerm
	languages []string

	// Each text has the use of these in turn.
	found  []match
	parts  []Range
	tokens tokenizer

	// Weights is what the words of the query count when a snippet is chosen, by default
	// all the same.
	Weights map[string]float64
}

// NewHighlighter returns a highlighter of query.
func NewHighlighter(query string) *Highlighter {
	h := &Highlighter{query: query, words: make(map[string]*wanted), others: make(map[string]*wanted)}
	var quoted []string
	quoted, h.rest = cutQuotes(cutText(query, MaxQueryBytes))
	for _, q := range quoted {
		h.phrases = append(h.phrases, spell(q).text)
	}
	return h
}

// Highlighter returns a highlighter of the query that this result answers.
func (r *Result) Highlighter(query string) *Highlighter {
	h := NewHighlighter(query)
	h.Weights = r.Weights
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

// weightOf is what a word of the query counts.
func (h *Highlighter) weightOf(word string) float64 {
	if h.Weights == nil {
		return 1
	}
	return max(h.Weights[word], leastWeight)
}

// Highlight is as the function Highlight.
func (h *Highlighter) Highlight(text, language string) []Range {
	return merge(h.matches(text, language))
}

// matches finds the phrases and words, in order. They are valid until the next call.
func (h *Highlighter) matches(text, language string) []match {
	matches := h.quoted(text)
	known, analyse := h.words, h.wordsIn
	if len(matches) > 0 { // the words of a phrase that is there are marked in it only
		known, analyse = h.others, func(l string) []queryTerm { return analyzeQuery(h.rest, []string{l}) }
	}
	words, ok := known[language]
	if !ok {
		words = h.queryWords(analyse(language), language)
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

func merge(matches []match) []Range {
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

// quoted finds the query's phrases.
func (h *Highlighter) quoted(text string) []match {
	out := h.found[:0]
	if len(h.phrases) == 0 {
		return out
	}
	s := spell(text)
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

// leastWeight is that of words that were not searched for.
const leastWeight = 0.01

// phraseWeight is more than the rarest word has.
const phraseWeight = 100

// wanted is the words of a query in one language.
type wanted struct {
	forms   map[string]int // index term → place of the word
	begin   map[string]int // single characters of dense scripts
	weights []float64      // by place
	sieve   sieve
	stemmer *stemmer
	seen    map[string]int // words of texts that passed the sieve → place, or -1
}

func (h *Highlighter) queryWords(words []queryTerm, language string) *wanted {
	w := &wanted{forms: make(map[string]int, 2*len(words)), begin: make(map[string]int), seen: make(map[string]int),
		sieve: newSieve(language), stemmer: newStemmer(language)}
	for i, q := range words {
		w.weights = append(w.weights, h.weightOf(q.word))
		for _, f := range q.forms {
			w.forms[f.term] = i
			w.sieve.add(f.term)
		}
		if q.begin {
			w.begin[q.word] = i
		}
	}
	for _, q := range words { // most matches are spelled as in the question
		if ascii(q.word) {
			w.seen[q.word] = w.forms[q.forms[0].term]
		}
	}
	return w
}

// find returns the word that a token of a text is, -1 if none.
func (w *wanted) find(t token) int {
	for _, term := range w.stemmer.termsOf(t) {
		if word, ok := w.forms[term]; ok {
			return word
		}
	}
	return -1
}

// matchesIn appends where text has the words.
func matchesIn(tokens *tokenizer, text string, words *wanted, out []match) []match {
	if len(words.forms) == 0 {
		return out
	}
	out = slices.Grow(out, 16)
	tokens.only = &words.sieve
	tokens.emit = func(t token) {
		if t.dense && len(words.begin) > 0 {
			_, size := utf8.DecodeRune(t.text)
			if word, ok := words.begin[string(t.text[:size])]; ok {
				_, size = utf8.DecodeRuneInString(text[t.start:])
				out = append(out, match{Range{t.start, t.start + size}, word, words.weights[word]})
				return
			}
		}
		if !words.sieve.passes(t.text) {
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
