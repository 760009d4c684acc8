package search

import (
	"slices"
	"strings"
	"unicode"

	"granary.dev/granary/internal/search/analysis"
)

// Stems are not words, so the index also holds each word as it is spelled. These terms have one
// posting for each document, at the first chunk that contains the word. They are never scored. They
// serve typo correction, compounds, acronyms and exact matches.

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

// countSpelling counts the visible documents that contain a lower-case word, up to a limit.
func (r *searchRun) countSpelling(word string, limit int32) (n int32) {
	term := string(analysis.MarkSpelling) + word
	for i := 0; i < len(r.view.segs) && n < limit; i++ {
		d := &r.view.segs[i].seg.terms
		if at, ok := d.find(term); ok {
			for p := readPostings(d.list(at)); n < limit && p.next(); {
				if _, ok := r.firstAllowedFrom(i, uint32(p.chunk)); ok {
					n++
				}
			}
		}
	}
	return n
}

// acronymVariant returns the plural of an acronym or the singular of its plural, which stemmers do
// not know: SLA and SLAs. The capitals in the query or in a document tell that a word is one, so
// HTTPS is not the plural of HTTP.
func (r *searchRun) acronymVariant(w *analysis.QueryTerm) string {
	if len(w.Word) > analysis.MaxAcronymBytes+1 || w.Whole || !analysis.IsASCII(w.Word) || w.Word[0]-'a' >= 26 {
		return ""
	}
	term := append(make([]byte, 0, 32), analysis.MarkAcronym) // strings.ToUpper would allocate for each word of a query
	for _, c := range w.Word {
		term = append(term, byte(unicode.ToUpper(c)))
	}
	upper := string(term)
	singular, plural := strings.CutSuffix(w.Word, "s")
	switch one := upper[:len(upper)-1]; {
	case plural && w.Acronym == analysis.AcronymPlural:
		return singular
	case plural && w.Acronym == 0 && !analysis.IsStopWord(singular) &&
		(r.hasSpelling(one+"s") || r.hasSpelling(one) && !r.hasSpelling(upper) && !r.query.isCommonWord(w.Word)):
		return singular
	case r.hasSpelling(upper+"s") && !analysis.IsStopWord(w.Word+"s"):
		return w.Word + "s"
	}
	return ""
}

// hindiInflections returns the terms of the index that differ from a word in Devanagari only by
// their ending. The index holds these words unstemmed.
func (r *searchRun) hindiInflections(word string) []string {
	return slices.DeleteFunc(analysis.HindiInflections(word), func(term string) bool { return !r.view.hasTerm(term) })
}

// hasVisibleTerm reports whether a chunk that the search may return contains a term.
func (r *searchRun) hasVisibleTerm(term string) bool {
	for i := range r.view.segs {
		d := &r.view.segs[i].seg.terms
		if at, ok := d.find(term); ok && r.isVisible(i, d.list(at)) {
			return true
		}
	}
	return false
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
