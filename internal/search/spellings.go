package search

import (
	"bytes"
	"iter"
	"strings"
	"unicode/utf8"
)

// Stems are not words, so the index also holds each word as it is spelled. These terms have one
// posting for each document, at the first chunk that contains the word. They are never scored. They
// serve typo correction, compounds, acronyms and exact matches.

// minSpellingBytes is the length below which a word is always its own stem.
const minSpellingBytes = 3

// maxAcronymBytes is the length of the longest acronym, without a plural s.
const maxAcronymBytes = 6

// isAcronym reports whether word consists of capitals and digits, and perhaps a plural s: SLA, MP3s.
func isAcronym(word string) bool {
	word = strings.TrimSuffix(word, "s")
	if len(word) < 2 || len(word) > maxAcronymBytes || word[0]-'A' >= 26 || word[1]-'A' >= 26 {
		return false
	}
	for i := 2; i < len(word); i++ {
		if word[i]-'A' >= 26 && !isDigit(word[i]) {
			return false
		}
	}
	return true
}

// find returns the index of a term.
func (d *termDict) find(term string) (int, bool) {
	i := d.search(term)
	return i, i < d.len() && string(d.term(i)) == term
}

// withPrefix yields the index and the remainder of each term that starts with prefix.
func (d *termDict) withPrefix(prefix string) iter.Seq2[int, []byte] {
	return func(yield func(int, []byte) bool) {
		for i := d.search(prefix); i < d.len(); i++ {
			if rest, ok := bytes.CutPrefix(d.term(i), []byte(prefix)); !ok || !yield(i, rest) {
				return
			}
		}
	}
}

// isAllowed reports whether the search may return a chunk of a segment.
func (r *searchRun) isAllowed(seg int, chunk uint32) bool {
	return r.allowed[seg] == nil || r.allowed[seg].has(chunk)
}

// isVisible reports whether a posting list of a segment has a chunk that the search may return.
// Whatever is derived from the dictionary must pass this check, or it would reveal the words of
// deleted and hidden documents.
func (r *searchRun) isVisible(seg int, list []byte) bool {
	for p := readPostings(list); p.next(); {
		if r.isAllowed(seg, uint32(p.chunk)) {
			return true
		}
	}
	return false
}

// isSpellingVisible is like isVisible for a term that has one posting for each document. A filter
// on pages may exclude that chunk and allow a later one.
func (r *searchRun) isSpellingVisible(seg int, list []byte) bool {
	for p := readPostings(list); p.next(); {
		if _, ok := r.firstAllowedFrom(seg, uint32(p.chunk)); ok {
			return true
		}
	}
	return false
}

// firstAllowedFrom returns the first allowed chunk of a document, starting at one of its chunks.
func (r *searchRun) firstAllowedFrom(seg int, chunk uint32) (uint32, bool) {
	s := r.view.segs[seg].seg
	if r.isAllowed(seg, chunk) {
		return chunk, true
	}
	if s.pages == nil {
		return 0, false
	}
	for end := s.docStart[s.docOf(chunk)+1]; chunk < end; chunk++ {
		if r.allowed[seg].has(chunk) {
			return chunk, true
		}
	}
	return 0, false
}

// hasSpelling reports whether a visible document contains a term of markSpelling or markAcronym.
func (r *searchRun) hasSpelling(term string) bool {
	for i := range r.view.segs {
		d := &r.view.segs[i].seg.terms
		if at, ok := d.find(term); ok && r.isSpellingVisible(i, d.list(at)) {
			return true
		}
	}
	return false
}

// acronymVariant returns the plural of an acronym or the singular of its plural, which stemmers do
// not know: SLA and SLAs. The capitals in the query or in a document tell that a word is one, so
// HTTPS is not the plural of HTTP.
func (r *searchRun) acronymVariant(w *queryTerm) string {
	if len(w.word) > maxAcronymBytes+1 || w.whole || !isASCII(w.word) || w.word[0]-'a' >= 26 {
		return ""
	}
	upper := string(markAcronym) + strings.ToUpper(w.word)
	singular, plural := strings.CutSuffix(w.word, "s")
	switch one := upper[:len(upper)-1]; {
	case plural && w.acronym == acronymPlural:
		return singular
	case plural && w.acronym == 0 && !isStopWord(singular) &&
		(r.hasSpelling(one+"s") || r.hasSpelling(one) && !r.hasSpelling(upper) && !r.query.isCommonWord(w.word)):
		return singular
	case r.hasSpelling(upper+"s") && !isStopWord(w.word+"s"):
		return w.word + "s"
	}
	return ""
}

// hindiEndings are the endings of Hindi nouns and adjectives by number, gender and case, longest first.
var hindiEndings = [...]string{"ियों", "ियाँ", "ियां", "इयों", "इयाँ", "इयां", "ाओं", "ाएँ", "ाएं", "ायें", "ुओं", "ुएँ", "ुएं", "यों",
	"ओं", "एँ", "एं", "ों", "ें", "ाँ", "ां", "या", "ये", "ा", "े", "ी", "ि", "ु", "ू", "ई", "ए"}

// hindiStems returns the word and what remains of it without each ending that it has.
func hindiStems(word string) []string {
	stems := []string{word}
	for _, ending := range hindiEndings {
		if stem, ok := strings.CutSuffix(word, ending); ok && utf8.RuneCountInString(stem) > 1 {
			stems = append(stems, stem)
		}
	}
	return stems
}

// hindiInflections returns the terms of the index that differ from a word in Devanagari only by
// their ending. The index holds these words unstemmed.
func (r *searchRun) hindiInflections(word string) (terms []string) {
	if first, _ := utf8.DecodeRuneInString(word); first < 0x0900 || first > 0x097F {
		return nil
	}
	for _, stem := range hindiStems(word) {
		for _, ending := range append(hindiEndings[:], "") {
			if term := stem + ending; term != word && r.view.hasTerm(term) {
				terms = append(terms, term)
			}
		}
	}
	return terms
}

// hasTerm reports whether any segment has a term, visible or not.
func (v *View) hasTerm(term string) bool {
	for i := range v.segs {
		if _, ok := v.segs[i].seg.terms.find(term); ok {
			return true
		}
	}
	return false
}
