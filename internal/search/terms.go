package search

import (
	"bytes"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/unicode/norm"

	"granary.dev/granary/internal/clip"
)

// The limits of a query's text.
const (
	MaxQueryBytes = 8 << 10 // longer texts are truncated
	maxQueryWords = 1024    // distinct words that are looked up; the rest is ignored
	maxQueryTerms = 64      // only this many of the rarest words are searched
)

// queryTerm is one word of a query with its forms in each language of the index.
type queryTerm struct {
	word    string // lower case
	forms   []form // distinct
	stem    bool   // a plain word, to be stemmed
	repeats int    // how often the query repeats it
	prefix  bool   // a single character of a dense script, which also matches terms that begin with it
	code    bool   // letters and digits, or several numbers: the user wants an exact match
	part    bool   // a part of the preceding compound
	whole   bool   // several parts of a compound; ignored if the index lacks it
	joint   bool   // like whole, but only letters, so it duplicates its parts
	acronym acronymKind
	derived derivation
}

// acronymKind tells whether a query word is written as an acronym; 0 if it is not.
type acronymKind uint8

const (
	acronymSingular acronymKind = iota + 1
	acronymPlural
)

// partShare is the weight of a part of a compound, relative to the same word by itself.
const partShare = 0.5

// queryReader gathers the words of a query.
type queryReader struct {
	stemmers     []stemmer
	text         string
	lastStart    int            // of the last token
	all          bool           // keep stop words and repeats
	names        bool           // capitals are significant
	seen         map[string]int // occurrences by word
	words, stops []queryTerm    // stop words count only while there are no others
	last         queryTerm
}

// analyzeQuery returns the distinct words of text, without stop words unless
// there is nothing else. languages are those of the index and of the query.
func analyzeQuery(text string, languages []string) []queryTerm {
	q := readQuery(text, languages, false)
	for i := range q.words {
		q.words[i].repeats = q.seen[q.words[i].word] - 1
	}
	q.keepFinalLetter()
	if len(q.words) == 0 {
		return q.withForms(q.stops)
	}
	return q.withForms(q.words)
}

// analyzeAll returns all words of text in order.
func analyzeAll(text string, languages []string) []queryTerm {
	q := readQuery(text, languages, true)
	return q.withForms(q.words)
}

func readQuery(text string, languages []string, all bool) *queryReader {
	text = norm.NFC.String(Truncate(text))
	q := &queryReader{all: all, seen: make(map[string]int), words: make([]queryTerm, 0, 10), names: !all && (strings.ToUpper(text) != text || utf8.RuneCountInString(text) < 4)}
	q.stemmers, q.text = stemmersOf(languages), text
	t := tokenizer{emit: q.addToken}
	t.run(text)
	return q
}

// stemmersOf returns the stemmers that produce the forms of query words in languages.
func stemmersOf(languages []string) []stemmer {
	out := make([]stemmer, 0, len(languages)+1)
	plain, bits := len(languages) == 0, uint32(0)
	for i, l := range languages {
		fn := stemFunc(l)
		if fn == nil || l == "ar" { // older segments have Arabic words unstemmed
			plain, bits = true, bits|1<<i
		}
		if fn != nil {
			out = append(out, stemmer{language: l, bits: 1 << i, fn: fn})
		}
	}
	if plain {
		out = append(out, stemmer{bits: bits})
	}
	return out
}

// maxTrackedLanguages is how many query languages form.languages can distinguish.
const maxTrackedLanguages = 32

// inLanguage returns words as if they had been analysed in only one of their languages.
func inLanguage(words []queryTerm, language int) []queryTerm {
	out, forms := slices.Clone(words), make([]form, 0, 2*len(words))
	for i := range out {
		from := len(forms)
		for _, f := range out[i].forms {
			if f.languages == 0 || f.languages>>language&1 != 0 {
				forms = append(forms, f)
			}
		}
		out[i].forms = forms[from:]
	}
	return out
}

func (q *queryReader) addToken(t token) {
	if t.tail && !q.all || t.name && !q.names || len(q.words) >= maxQueryWords {
		return
	}
	if t.derived != 0 {
		q.addDerived(t)
		return
	}
	w := queryTerm{word: string(t.text), part: t.part, whole: !t.counted, joint: !t.counted && t.stem}
	switch {
	case t.dense:
		_, first := utf8.DecodeRuneInString(w.word)
		if w.prefix = q.all || first == len(w.word); w.prefix {
			w.word = w.word[:first] // each character begins a term
		}
		w.forms = []form{{term: w.word, share: 1}}
	case t.name:
		w.forms = []form{{term: w.word, share: 1}}
		w.word = strings.ToUpper(w.word[1:])
	default:
		w.code, w.stem = isCode(t.text, w.whole), t.stem
		if t.acronym && q.text[t.end-1] == 's' {
			w.acronym = acronymPlural
		} else if t.acronym {
			w.acronym = acronymSingular
		}
	}
	if q.all {
		q.words = append(q.words, w)
		return
	}
	q.last, q.lastStart = w, t.start
	q.addWord(w)
}

// addDerived adds the other spelling of a number with letters. Phrases do not need it, because the
// index has both.
func (q *queryReader) addDerived(t token) {
	if q.all || t.derived == derivedPrefix {
		return
	}
	if n := len(q.words); t.derived == derivedPiece && n > 0 && q.words[n-1].word == q.last.word && q.last.code && q.lastStart <= t.start {
		q.words[n-1].whole = true // the pieces stand in for a code that the index lacks
	}
	if joined := t.derived == derivedJoined; q.seen[string(t.text)] == 0 && !isStopWord(string(t.text)) {
		q.addWord(queryTerm{word: string(t.text), stem: t.stem, part: t.part, whole: joined, joint: joined, derived: t.derived})
	}
}

func (q *queryReader) addWord(w queryTerm) {
	if q.seen[w.word]++; q.seen[w.word] > 1 {
		return
	}
	if !isStopWord(w.word) && !isQuestionWord(w.word) {
		q.words = append(q.words, w)
	} else if len(q.words) == 0 && len(q.stops) < maxQueryTerms {
		q.stops = append(q.stops, w)
	}
}

// withForms computes the forms of words. It runs last, so that discarded words are not stemmed.
func (q *queryReader) withForms(words []queryTerm) []queryTerm {
	for i := range words {
		w := &words[i]
		if w.forms == nil {
			w.forms = make([]form, 0, 2*len(q.stemmers))
			for j := range q.stemmers {
				w.forms = q.stemmers[j].addForms(w.forms, w.word, w.stem)
			}
		}
		for j := 0; j < len(w.forms) && w.part; j++ {
			w.forms[j].share *= partShare
		}
	}
	return words
}

func isCode(word []byte, whole bool) bool {
	digits := bytes.ContainsAny(word, "0123456789")
	return digits && (whole || bytes.ContainsFunc(word, unicode.IsLetter))
}

// keepFinalLetter treats a single letter at the end of a query as a name, since it cannot be an article.
func (q *queryReader) keepFinalLetter() {
	if w := q.last.word; len(w) == 1 && isStopWord(w) && len(q.words) > 0 {
		q.words = append(q.words, queryTerm{word: strings.ToUpper(w), forms: []form{{term: string(markName) + w, share: 1}}, whole: true})
	}
}

// Truncate returns the part of a query that is read.
func Truncate(query string) string { return clip.Bytes(query, MaxQueryBytes) }
