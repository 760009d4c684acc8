package search

import (
	"hash/maphash"
	"math"
	"slices"
)

// Passage is a text whose terms and sentences are known, for all questions that find it. To make
// one stems each of its words, and so pays for a text that is shown often. It never changes.
type Passage struct {
	text, language string
	terms          []uint64    // hashes, token by token
	spots          []termPlace // of terms
	parts          []Range     // as in a snippet
	narrow         bool
}

// termPlace is where the token of a term stands.
type termPlace struct {
	start, end uint16
	further    uint8 // terms of the same token that follow
}

var termSeed = maphash.MakeSeed()

// NewPassage returns nil for a text that is very long, or in a script without spaces: its tokens
// are not stemmed, and as quickly read as looked up.
func NewPassage(text, language string) *Passage {
	if len(text) > math.MaxUint16 {
		return nil
	}
	p := &Passage{text: text, language: language, narrow: ascii(text)}
	stemmer, dense := newStemmer(language), false
	tokens := tokenizer{emit: func(t token) {
		if dense = dense || t.dense; dense {
			return
		}
		terms := stemmer.termsOf(t)
		for i, term := range terms {
			p.terms = append(p.terms, maphash.String(termSeed, term))
			p.spots = append(p.spots, termPlace{uint16(t.start), uint16(t.end), uint8(len(terms) - 1 - i)})
		}
	}}
	if tokens.run(text); dense {
		return nil
	}
	s := snippet{text: text, narrow: p.narrow}
	s.cut()
	p.terms, p.spots, p.parts = tight(p.terms), tight(p.spots), tight(s.parts)
	return p
}

// Bytes is about what p takes beside its text.
func (p *Passage) Bytes() int { return 128 + 14*len(p.terms) + 16*len(p.parts) }

// ShowPassage is [Highlighter.Show] of the text that p was made of.
func (h *Highlighter) ShowPassage(p *Passage) (marks []Range, part Range) {
	if len(h.phrases) > 0 {
		return h.Show(p.text, p.language)
	}
	h.found = h.hashedIn(p.language).matches(p, h.found[:0])
	sortMatches(h.found)
	s := snippet{text: p.text, matches: h.found, parts: p.parts, narrow: p.narrow}
	return merge(s.matches), s.choose()
}

// hashed is the words of a query in one language, by the hashes of their terms.
type hashed struct {
	language string
	maybe    [4]uint64 // a bit for the lowest byte of each
	terms    []uint64
	words    []match // of terms, without a range
}

func (h *Highlighter) hashedIn(language string) *hashed {
	for _, w := range h.hashed {
		if w.language == language {
			return w
		}
	}
	words := h.wordsIn(language)
	w := &hashed{language: language, terms: make([]uint64, 0, 2*len(words)), words: make([]match, 0, 2*len(words))}
	for i, q := range slices.Backward(words) { // of two words that have one term, the later counts
		for _, f := range q.forms {
			term := maphash.String(termSeed, f.term)
			w.maybe[term>>6&3] |= 1 << (term & 63)
			w.terms, w.words = append(w.terms, term), append(w.words, match{word: i, weight: h.weightOf(q.word)})
		}
	}
	h.hashed = append(h.hashed, w)
	return w
}

// matches appends where p has the words.
func (w *hashed) matches(p *Passage, out []match) []match {
	for i := 0; i < len(p.terms); i++ {
		term := p.terms[i]
		if w.maybe[term>>6&3]>>(term&63)&1 == 0 {
			continue
		}
		if at := slices.Index(w.terms, term); at >= 0 {
			m, spot := w.words[at], p.spots[i]
			m.Range = Range{int(spot.start), int(spot.end)}
			out, i = append(out, m), i+int(spot.further)
		}
	}
	return out
}
