package search

import (
	"bytes"
	"slices"
	"strings"

	"granary.dev/granary/internal/search/analysis"
)

// A correction names the likeliest word, but a typo may be as close to others: kristn to Kristin and to Kristen.

// closeWords returns, for the correction of an unknown or unfinished word, the other words that are as close to it.
func (e *expander) closeWords(t *wordTerm) (out []alternative) {
	for _, c := range e.query.Corrections {
		isUnfinished := t.Unfinished || e.query.AsYouType && strings.HasSuffix(e.query.Text, c.Original)
		if c.Kind == CorrectionOfRare && !isUnfinished || lowerCase(c.Corrected) != t.Word {
			continue
		}

		sp, typed := speller{e}, lowerCase(c.Original)
		anyInitial := analysis.CountLetters(typed) >= wrongInitialLetters || []rune(typed)[0] != []rune(t.Word)[0]

		edits := 1
		hasOneTypo := analysis.EditDistance(typed, t.Word) <= 1 || isUnfinished && startsNear(t.Word, typed, 1)
		if !hasOneTypo && analysis.CountLetters(typed) >= twoTypoLetters {
			edits, anyInitial = 2, false
		}

		var terms forms
		for _, word := range sp.spellingsNear(typed, edits, anyInitial) {
			if word != t.Word && !analysis.IsStopWord(word) && (!isTooShort(typed) || !isTooShort(word)) {
				terms = append(terms, e.termsOf(word)...)
			}
		}
		out = append(out, alternative{words: []forms{terms}, share: closeWordShare})

		if isUnfinished {
			out = append(out, alternative{prefixes: e.prefixesNear(typed, edits, anyInitial), share: prefixShare})
		}
	}
	return out
}

// prefixesNear returns the shortest beginnings of visible words that are within some edits of a prefix.
func (sc *scope) prefixesNear(prefix string, edits int, anyInitial bool) []string {
	found := sc.wordsOfSegments(func(seg int) (found []string) {
		d := &sc.view.segs[seg].seg.terms
		var last []byte
		for at, start := range d.startingNear(string(analysis.MarkSpelling), prefix, edits, anyInitial) {
			if !bytes.Equal(start, last) && sc.isSpellingVisible(seg, d.list(at)) {
				found, last = append(found, analysis.FoldPrefix(string(start))), start
			}
		}
		return found
	})
	slices.Sort(found)
	return slices.Compact(found)
}
