package highlight

import (
	"slices"
	"unicode/utf8"

	"granary.dev/granary/internal/search/analysis"
)

// Highlighter highlights one query in several texts: the query is analysed once
// for each language. It is not safe for concurrent use.
type Highlighter struct {
	query         string
	unquoted      string                  // the query without its quoted phrases
	phrases       []string                // normalised as [analysis.PhraseText]
	words         map[string]*wordMatcher // by language
	unquotedWords map[string]*wordMatcher // like words, for unquoted
	hashMatchers  []*hashMatcher          // for passages

	// analysed and languages reuse the search's analysis of the query.
	analysed  []analysis.QueryTerm
	languages []string

	// These buffers are reused for each text.
	found  []match
	parts  []analysis.Range
	tokens analysis.Tokenizer

	// Weights are the weights of the query words for choosing a snippet. By default all are equal.
	Weights map[string]float64
	// Expansions are further index terms that each query word matches.
	Expansions map[string][]string
	// Prefixes match the words that start with them; see [analysis.UnfinishedWords].
	Prefixes []string
}

// New returns a highlighter of query.
func New(query string) *Highlighter {
	h := &Highlighter{query: query, words: make(map[string]*wordMatcher), unquotedWords: make(map[string]*wordMatcher)}
	var quoted []string
	quoted, h.unquoted = analysis.CutQuotes(analysis.Truncate(query))
	for _, q := range quoted {
		h.phrases = append(h.phrases, analysis.NewPhraseText(q).Text)
	}
	return h
}

// Reuse saves h the analysis of the query. words are its words, with their forms in languages.
func (h *Highlighter) Reuse(words []analysis.QueryTerm, languages []string) {
	h.analysed, h.languages = words, languages
}

// wordsIn returns the words of the query with their forms in a language.
func (h *Highlighter) wordsIn(language string) []analysis.QueryTerm {
	switch at := slices.Index(h.languages, language); {
	case at < 0:
		return analysis.AnalyzeQuery(h.query, []string{language})
	case len(h.languages) > 1:
		return analysis.InLanguage(h.analysed, analysis.LanguageOf(language))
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
		known, analyse = h.unquotedWords, func(l string) []analysis.QueryTerm { return analysis.AnalyzeQuery(h.unquoted, []string{l}) }
	}
	words, ok := known[language]
	if !ok {
		words = h.newWordMatcher(analyse(language), language)
		known[language] = words
	}
	matches = matchesIn(&h.tokens, text, words, matches)
	matches = h.appendPrefixMatches(matches, text)
	h.found = matches
	sortMatches(matches)
	return matches
}

// Marks returns the ranges of a text that match the query. Unlike [Highlighter.Show], it chooses no snippet.
func (h *Highlighter) Marks(text, language string) []analysis.Range {
	return mergeRanges(h.matches(text, language))
}

func sortMatches(matches []match) {
	slices.SortFunc(matches, func(a, b match) int {
		if a.Start != b.Start {
			return a.Start - b.Start
		}
		return a.End - b.End
	})
}

func mergeRanges(matches []match) []analysis.Range {
	out := slices.Grow([]analysis.Range(nil), len(matches))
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
	s := analysis.NewPhraseText(text)
	for i, p := range h.phrases {
		for _, r := range s.Find(p) {
			out = append(out, match{Range: r, word: -1 - i, weight: phraseWeight})
		}
	}
	return out
}

// match is one occurrence of a query word.
type match struct {
	analysis.Range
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
	filter   analysis.PrefixFilter
	stemmer  *analysis.Stemmer
	seen     map[string]int // token that passed the filter → index of the word, or -1
}

func (h *Highlighter) newWordMatcher(words []analysis.QueryTerm, language string) *wordMatcher {
	w := &wordMatcher{
		forms:    make(map[string]int, 2*len(words)),
		prefixes: make(map[string]int),
		seen:     make(map[string]int, 4*len(words)),
		filter:   analysis.NewPrefixFilter(language),
		stemmer:  analysis.NewStemmer(language),
	}
	for i, q := range words { // first, so that a term that is also a word's own form belongs to that word
		for _, term := range h.Expansions[q.Word] {
			w.forms[term] = i
			w.filter.Add(term)
		}
	}
	for i, q := range words {
		w.weights = append(w.weights, h.weightOf(q.Word))
		for _, f := range q.Forms {
			w.forms[f.Term] = i
			w.filter.Add(f.Term)
		}
		if q.Prefix {
			w.prefixes[q.Word] = i
		}
	}
	for _, q := range words { // most matches are spelled as in the query
		if analysis.IsASCII(q.Word) {
			w.seen[q.Word] = w.forms[q.Forms[0].Term]
		}
	}
	return w
}

// find returns the index of the query word that t matches, or -1.
func (w *wordMatcher) find(t analysis.Token) int {
	for _, term := range w.stemmer.TermsOf(t) {
		if word, ok := w.forms[term]; ok {
			return word
		}
	}
	return -1
}

// matchesIn appends the matches of words in text.
func matchesIn(tokens *analysis.Tokenizer, text string, words *wordMatcher, out []match) []match {
	if len(words.forms) == 0 {
		return out
	}
	out = slices.Grow(out, 16)
	tokens.Filter = &words.filter
	tokens.Emit = func(t analysis.Token) {
		if t.Dense && len(words.prefixes) > 0 {
			_, size := utf8.DecodeRune(t.Text)
			if word, ok := words.prefixes[string(t.Text[:size])]; ok {
				_, size = utf8.DecodeRuneInString(text[t.Start:])
				out = append(out, match{analysis.Range{Start: t.Start, End: t.Start + size}, word, words.weights[word]})
				return
			}
		}
		if !words.filter.Passes(t.Text) {
			return
		}
		word, ok := words.seen[string(t.Text)]
		if !ok {
			word = words.find(t)
			words.seen[string(t.Text)] = word
		}
		if word >= 0 {
			out = append(out, match{analysis.Range{Start: t.Start, End: t.End}, word, words.weights[word]})
		}
	}
	tokens.Run(text)
	return out
}
