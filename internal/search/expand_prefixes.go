package search

import (
	"iter"

	"granary.dev/granary/internal/search/analysis"
)

// addPrefixMatches lets an unfinished word match every word that starts with it, in texts and in names. They score
// as one term, and below the word itself.
func (e *expander) addPrefixMatches(t *wordTerm) {
	share := float32(prefixShare)
	if t.Part {
		share *= analysis.PartShare
	}

	own, key := e.assumedForms(t.Forms), e.mergeKey(t, nil)
	for seg := range e.view.segs {
		s := &e.view.segs[seg]
		l := s.seg.prefixPostings(t.Word, own, key)
		if count := s.countVisible(&l); count > 0 {
			l.seg, l.share = seg, share
			t.lists = append(t.lists, l)
			t.df += count
		}
	}

	isNamed := make(map[docRef]bool, len(t.named))
	for _, n := range t.named {
		isNamed[docRef{n.seg, n.doc}] = true
	}
	for d := range e.view.namesWithPrefix(t.Word) {
		if !isNamed[d] {
			t.named = append(t.named, namedDoc{d.seg, d.doc, share})
			t.df += e.view.segs[d.seg].seg.chunksOf(d.doc)
		}
	}
	t.recount(e.view)
}

// namesWithPrefix yields the live documents with a word in their name that starts with a prefix.
func (v *View) namesWithPrefix(prefix string) iter.Seq[docRef] {
	key := analysis.FoldPrefix(prefix)

	return func(yield func(docRef) bool) {
		for seg := range v.segs {
			for entries := range v.segs[seg].seg.nameWords().Match(key, false) {
				for _, e := range entries {
					if !v.segs[seg].deadDocs.has(e.Doc) && !yield(docRef{seg, e.Doc}) {
						return
					}
				}
			}
		}
	}
}

// startsWord reports whether a document that the search may return has a word that starts with a prefix.
func (sc *scope) startsWord(prefix string) bool {
	for seg := range sc.view.segs {
		d := &sc.view.segs[seg].seg.terms
		for _, terms := range [...]iter.Seq[int]{d.spellingsWithPrefix(prefix), d.unstemmedWithPrefix(prefix)} {
			for at := range terms {
				if sc.isSpellingVisible(seg, d.list(at)) {
					return true
				}
			}
		}
	}

	for d := range sc.view.namesWithPrefix(prefix) {
		if _, ok := sc.firstAllowedOf(namedDoc{seg: d.seg, doc: d.doc}); ok {
			return true
		}
	}
	return false
}

// isFragment reports whether an unfinished word is only the beginning of others, and so has no inflections or parts.
func (e *expander) isFragment(t *wordTerm) bool {
	return t.Unfinished && t.df > 0 && e.countSpelling(t.Word, 1) == 0 && e.startsWord(t.Word)
}
