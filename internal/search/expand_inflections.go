package search

import (
	"slices"
	"strings"
	"unicode"

	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/search/analysis"
)

// pluralAlternatives lets a word match its English singular or plural in the documents whose language is in doubt.
func (e *expander) pluralAlternatives(t *wordTerm) []alternative {
	isNotEnglish := func(language string) bool { return language != "en" }
	if !t.Stem || !slices.ContainsFunc(e.view.languages, isNotEnglish) || !e.view.hasDoubtfulLanguages() {
		return nil
	}

	var terms forms
	for _, other := range analysis.SingularsAndPlurals(t.Word) {
		if e.startsExactWord(other) { // most are no words, and a catalog has records in the languages of many stemmers
			terms = e.ownTerms(terms, other, true, isNotEnglish)
		}
	}
	terms = slices.DeleteFunc(compactForms(terms), func(f analysis.Form) bool {
		return t.hasForm(f) || !e.hasVisibleForm(forms{f})
	})
	if len(terms) == 0 {
		return nil
	}
	return []alternative{{words: []forms{terms}, share: inflectionShare, isEnglishPlural: true}}
}

// startsExactWord is like [scope.startsWord] for texts alone, and for the same accents. It takes two lookups in each
// segment, instead of three for each letter.
func (sc *scope) startsExactWord(prefix string) bool {
	for _, start := range [...]string{string(analysis.MarkSpelling) + prefix, prefix} {
		for seg := range sc.view.segs {
			d := &sc.view.segs[seg].seg.terms
			for at := range d.withPrefix(start) {
				if sc.isSpellingVisible(seg, d.list(at)) {
					return true
				}
			}
		}
	}
	return false
}

// hasDoubtfulLanguages reports whether [Segment.mayLackEnglishStems] may be true of any chunk.
func (v *View) hasDoubtfulLanguages() bool {
	return slices.ContainsFunc(v.segs, func(s segView) bool {
		return s.seg.records > 0 || s.seg.languageChunks[""] > 0
	})
}

// matchWithoutEnglishStems returns those chunks with any of some forms that may lack English stems.
func (s *Segment) matchWithoutEnglishStems(word forms, except bitmap) []occurrence {
	if s.records > 0 {
		return slices.DeleteFunc(
			s.union(word, except),
			func(o occurrence) bool { return !s.mayLackEnglishStems(o.chunk) },
		)
	}

	// Few long documents have no language, so most postings need not be read.
	var inUnknown forms
	for _, f := range word {
		if f.AppliesTo(analysis.UnknownLanguage) {
			f.Languages = analysis.UnknownLanguage
			inUnknown = append(inUnknown, f)
		}
	}
	return s.union(inUnknown, except)
}

// mayLackEnglishStems reports whether a chunk may be in English although it was not stemmed as such. A short text
// gets no language. A record often gets a wrong one, because it has more names and codes than sentences.
func (s *Segment) mayLackEnglishStems(chunk uint32) bool {
	d := &s.docs[s.docOf(chunk)]
	return d.language == "" || d.language != "en" && d.mediaType == kb.RecordType
}

// acronymVariant returns the plural of an acronym or the singular of its plural, which stemmers do
// not know: SLA and SLAs. The capitals in the query or in a document tell that a word is one, so
// HTTPS is not the plural of HTTP.
func (e *expander) acronymVariant(w *analysis.QueryTerm) string {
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
		(e.hasSpelling(one+"s") || e.hasSpelling(one) && !e.hasSpelling(upper) && !e.query.isCommonWord(w.Word)):
		return singular
	case e.hasSpelling(upper+"s") && !analysis.IsStopWord(w.Word+"s"):
		return w.Word + "s"
	}
	return ""
}

// hindiInflections returns the terms of the index that differ from a word in Devanagari only by
// their ending. The index holds these words unstemmed.
func (e *expander) hindiInflections(word string) []string {
	return slices.DeleteFunc(analysis.HindiInflections(word), func(term string) bool { return !e.view.hasTerm(term) })
}
