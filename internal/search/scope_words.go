package search

import (
	"slices"

	"granary.dev/granary/internal/search/analysis"
)

// Stems are not words, so the index also holds each word as it is spelled. These terms have one
// posting for each document, at the first chunk that contains the word. They are never scored. They
// serve typo correction, compounds, acronyms and exact matches.

// isVisible reports whether a posting list of a segment has a chunk that the search may return.
// Whatever is derived from the dictionary must pass this check, or it would reveal the words of
// deleted and hidden documents.
func (sc *scope) isVisible(seg int, list []byte) bool {
	p := readPostings(list)
	for p.next() {
		if sc.isAllowed(seg, uint32(p.chunk)) {
			return true
		}
	}
	return false
}

// isSpellingVisible is like isVisible for a term that has one posting for each document. A filter
// on pages may exclude that chunk and allow a later one.
func (sc *scope) isSpellingVisible(seg int, list []byte) bool {
	p := readPostings(list)
	for p.next() {
		if _, ok := sc.firstAllowedFrom(seg, uint32(p.chunk)); ok {
			return true
		}
	}
	return false
}

// firstAllowedFrom returns the first allowed chunk of a document, starting at one of its chunks.
func (sc *scope) firstAllowedFrom(seg int, chunk uint32) (uint32, bool) {
	s := sc.view.segs[seg].seg
	if sc.isAllowed(seg, chunk) {
		return chunk, true
	}
	if s.pages == nil {
		return 0, false
	}
	for end := s.docStart[s.docOf(chunk)+1]; chunk < end; chunk++ {
		if sc.allowed[seg].has(chunk) {
			return chunk, true
		}
	}
	return 0, false
}

// hasSpelling reports whether a visible document contains a term of markSpelling or markAcronym.
func (sc *scope) hasSpelling(term string) bool {
	for i := range sc.view.segs {
		d := &sc.view.segs[i].seg.terms
		if at, ok := d.find(term); ok && sc.isSpellingVisible(i, d.list(at)) {
			return true
		}
	}
	return false
}

// countSpelling counts the visible documents that contain a lower-case word, up to a limit.
func (sc *scope) countSpelling(word string, limit int32) (n int32) {
	term := string(analysis.MarkSpelling) + word
	for i := 0; i < len(sc.view.segs) && n < limit; i++ {
		d := &sc.view.segs[i].seg.terms
		if at, ok := d.find(term); ok {
			for p := readPostings(d.list(at)); n < limit && p.next(); {
				if _, ok := sc.firstAllowedFrom(i, uint32(p.chunk)); ok {
					n++
				}
			}
		}
	}
	return n
}

// hasVisibleForm reports whether a chunk that the search may return contains any form of a word.
func (sc *scope) hasVisibleForm(word forms) bool {
	for i := range sc.view.segs {
		for _, f := range word {
			if sc.isVisible(i, sc.view.segs[i].seg.postingsOfForm(f).list) {
				return true
			}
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

// isKnown reports whether a visible document matches a word in its text or name.
func (sc *scope) isKnown(t *wordTerm) bool {
	return slices.ContainsFunc(t.lists, func(l wordList) bool { return sc.isVisible(l.seg, l.list) }) ||
		slices.ContainsFunc(t.named, func(n namedDoc) bool {
			_, ok := sc.firstAllowedOf(n)
			return ok
		})
}

// firstAllowedOf returns the first allowed chunk of a document, numbered within its segment.
func (sc *scope) firstAllowedOf(n namedDoc) (uint32, bool) {
	starts := sc.view.segs[n.seg].seg.docStart
	if starts[n.doc] == starts[n.doc+1] {
		return 0, false
	}
	return sc.firstAllowedFrom(n.seg, starts[n.doc])
}

// isLabel reports whether the metadata of an allowed document has a word.
func (sc *scope) isLabel(t *wordTerm) bool {
	for d := range sc.view.labeled(t.appendLabels(nil, nil)) {
		if _, ok := sc.firstAllowedOf(namedDoc{seg: d.seg, doc: d.doc}); ok {
			return true
		}
	}
	return false
}
