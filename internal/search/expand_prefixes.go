package search

import (
	"iter"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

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
		l.seg, l.share = seg, share
		t.df += t.addList(l, s)
	}
	t.hasPrefixMatches = true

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
		for _, terms := range [...]iter.Seq[int]{d.spellingsWithPrefix(prefix), d.termsWithPrefix(prefix)} {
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

// isFragment reports whether an unfinished word is only the beginning of others.
func (e *expander) isFragment(t *wordTerm) bool {
	return t.Unfinished && t.df > 0 && e.countSpelling(t.Word, 1) == 0 && e.startsWord(t.Word)
}

// isFrequentFragment reports whether a fragment starts so many words that its inflections and parts can be skipped.
func (e *expander) isFrequentFragment(t *wordTerm) bool {
	return t.Unfinished && e.hasEnoughMatches(t) && e.isFragment(t)
}

// lastKeyAlternatives returns the other forms of the words that one more key would finish. So batterie finds
// "battery" if a document has "batteries".
func (e *expander) lastKeyAlternatives(t *wordTerm) (out []alternative) {
	if !t.Unfinished || !t.Stem || analysis.CountLetters(t.Word) < minPartLetters-1 || e.hasEnoughMatches(t) {
		return nil
	}

	words := e.wordsOfSegments(func(seg int) (found []string) {
		d := &e.view.segs[seg].seg.terms
		for at := range d.spellingsOneLonger(t.Word) {
			if e.isSpellingVisible(seg, d.list(at)) {
				found = append(found, string(d.term(at)[1:]))
			}
		}
		return found
	})
	slices.Sort(words)

	var stems forms
	for _, word := range slices.Compact(words) {
		finished := &wordTerm{QueryTerm: e.plainTerm(analysis.QueryTerm{Word: word})}
		stems = append(stems, e.assumedForms(finished.Forms)...)
		out = slices.Concat(out, e.inflectionsOf(finished), e.compoundAlternatives(finished))
	}
	out = append(out, alternative{words: []forms{stems}})

	for i := range out {
		out[i].share = completionShare
	}
	return out
}

// syllableAlternatives lets the end of a Korean query match what its last syllable may still become.
func (e *expander) syllableAlternatives(t *wordTerm) (out []alternative) {
	last, size := utf8.DecodeLastRuneInString(t.Word)
	if !e.query.AsYouType || !unicode.Is(unicode.Hangul, last) || !strings.HasSuffix(lowerCase(e.query.Text), t.Word) {
		return nil
	}
	head := t.Word[:len(t.Word)-size]

	out = []alternative{{words: []forms{e.termsStarting(head, analysis.LongerSyllables(last))}, share: prefixShare}}
	if shorter, initial, ok := analysis.CutFinalConsonant(last); ok {
		words := []forms{e.termsStarting(string(shorter), analysis.LongerSyllables(initial))}
		if head != "" {
			words = append(words, formsOf(head+string(shorter)))
		}
		out = append(out, alternative{words: words, share: prefixShare})
	}
	return out
}

// termsStarting returns the visible terms that start with head and a character of a range.
func (sc *scope) termsStarting(head string, next analysis.RuneRange) forms {
	return formsOf(sc.wordsOfSegments(func(seg int) (found []string) {
		d := &sc.view.segs[seg].seg.terms
		for at, end := d.search(head+string(next.From)), d.search(head+string(next.To)); at < end; at++ {
			if sc.isVisible(seg, d.list(at)) {
				found = append(found, string(d.term(at)))
			}
		}
		return found
	})...)
}
