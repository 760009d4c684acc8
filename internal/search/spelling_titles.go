package search

import (
	"context"
	"slices"
	"strings"

	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/search/analysis"
)

// A few letters with a typo often start another word, or are a word of some language, so the speller leaves them
// alone. In a catalog, the titles tell more: "mac widow" finds nothing, and a title has "Mac Windows".

// maxComparedTitles bounds the records whose titles are searched for one query. More leave its meaning open anyway.
const maxComparedTitles = 512

// maxUnorderedMatches is the number of matches from which a query has no typo, although no title has it in a row.
const maxUnorderedMatches = 32

// CorrectByTitles adds a correction of the word that is being typed, if the query has few matches and a record's
// title has its words in a row, but for one typo in that word. The word is still searched as it was typed.
//
// Its only error is ctx's.
func (v *View) CorrectByTitles(ctx context.Context, q Query, corrections Corrections) (Corrections, error) {
	before, typed := analysis.CutUnfinishedWord(q.Uncorrected)
	isLast := func(w analysis.Range) bool { return w.Start == len(before) }
	isCorrected := slices.ContainsFunc(corrections, func(c Correction) bool { return c.Original == typed })
	if isCorrected || !v.hasRecords() || !slices.ContainsFunc(analysis.PlainWords(q.Uncorrected), isLast) {
		return corrections, nil
	}

	sp, err := v.newSpeller(ctx, &q)
	if err != nil {
		return nil, err
	}

	if meant := sp.wordOfTitles(corrections.FixSlips(before), lowerCase(typed)); meant != "" {
		corrections = append(corrections, Correction{typed, analysis.WithCaseOf(typed, meant), CorrectionOfRare})
	}
	return corrections, nil
}

// wordOfTitles returns the word that most titles have after the words before, and that nearly starts with an
// unfinished word. It returns "" if that word is probably meant as it is.
func (sp *speller) wordOfTitles(before, word string) string {
	head, isAlone := suggestionKey(before), !analysis.HasWords(before)
	if isAlone && sp.startsWord(word) || sp.startsTitle(suggestionKey(before+word)) {
		return ""
	}

	// After a stop word, the user is typing a title. The query's matches say little then, because they ignore that word.
	few := maxRareDocuments
	if analysis.IsStopWord(head[strings.LastIndexByte(head, ' ')+1:]) {
		few = maxUnorderedMatches
	}

	among := sp.chunksWithWordsOf(before)
	asTyped := []string{analysis.FoldPrefix(word)}
	titles, areFew := sp.titlesWith(among, asTyped, few)
	isFound := len(titles) > 0 && sp.isWholeWord(word) // "the hole" finds "Ace in a hole", and is not "the holiday"
	if !areFew || isFound || len(wordsAfter(titles, head, asTyped)) > 0 || sp.isMeant(word, isAlone) {
		return ""
	}

	near := sp.prefixesNear(word, 1, false)
	titles, _ = sp.titlesWith(among, near, maxComparedTitles)

	best, most := "", 0
	for other, n := range wordsAfter(titles, head, near) {
		if n *= typoOdds(other, word); n > most || n == most && other < best {
			best, most = other, n
		}
	}

	if isFarFetched(word, best, isAlone) || sp.isSameWord(word, best) {
		return ""
	}
	return sp.withAccents(best)
}

// isFarFetched reports whether too little speaks for a guess. Nearly every short word is one wrong key from the
// beginning of some other.
func isFarFetched(typed, guess string, isAlone bool) bool {
	return isAlone && isTooShort(typed) && !analysis.StartsWithAllKeys(guess, typed)
}

// withAccents returns a word of a title's key as a visible document spells it.
func (sp *speller) withAccents(word string) string {
	if word == "" {
		return ""
	}

	spellings := sp.wordsOfSegments(func(seg int) (found []string) {
		d := &sp.view.segs[seg].seg.terms
		for at := range d.spellingsWithPrefix(word) {
			spelling := string(d.term(at)[1:])
			if analysis.FoldPrefix(spelling) == word && sp.isSpellingVisible(seg, d.list(at)) {
				found = append(found, spelling)
			}
		}
		return found
	})
	if len(spellings) == 0 {
		return word
	}
	return slices.Min(spellings)
}

// isMeant reports whether a word with few literal matches has another use in the search.
func (sp *speller) isMeant(word string, isAlone bool) bool {
	if analysis.IsStopWord(word) || sp.isFieldName(word) || len(sp.synonymsOfQuery()[word]) > 0 || sp.asksForID() {
		return true
	}

	// Semantic search knows what a whole word means: "sofa" must find couches, and not "soft".
	isCommon := sp.query.isCommonWord(word)
	if sp.query.Mode != ModeKeyword && (isCommon || sp.isWholeWord(word)) {
		return true
	}
	if !isAlone {
		return false
	}

	t := &sp.lookUp([]analysis.QueryTerm{sp.plainTerm(analysis.QueryTerm{Word: word})})[0]
	return isCommon && !isTooShort(word) || sp.isKnown(t) || sp.isLabel(t)
}

// chunksWithWordsOf returns the allowed chunks that have all words of a text, apart from stop words.
func (sp *speller) chunksWithWordsOf(text string) []bitmap {
	words := analysis.AnalyzeQuery(text, sp.view.languagesFor(sp.query.Language))
	terms := sp.lookUp(slices.DeleteFunc(words, func(w analysis.QueryTerm) bool {
		return w.Whole || w.Derived != 0 || analysis.IsStopWord(w.Word)
	}))

	chunks := make([]bitmap, len(sp.view.segs))
	for seg := range chunks {
		chunks[seg] = sp.copyOfAllowed(seg)
		if len(terms) > 0 {
			chunks[seg].intersect(sp.view.segs[seg].withAll(seg, terms))
		}
	}
	return chunks
}

// titlesWith returns the titles of the records among some chunks that have a word with one of some prefixes. It
// returns false instead if more than limit chunks have one.
func (sp *speller) titlesWith(among []bitmap, prefixes []string, limit int) (titles []string, ok bool) {
	for seg, chunks := range among {
		if _, hasAny := chunks.next(0); !hasAny {
			continue
		}

		s := sp.view.segs[seg].seg
		for _, o := range s.matchPrefixes(prefixes, chunks.without(s.Chunks())) {
			if limit--; limit < 0 {
				return nil, false
			}
			if d := &s.docs[s.docOf(o.chunk)]; d.mediaType == kb.RecordType {
				titles = append(titles, d.title)
			}
		}
	}
	return titles, true
}

// wordsAfter counts the words of titles that follow those of a key, and start with one of some prefixes.
func wordsAfter(titles []string, key string, prefixes []string) (counts map[string]int) {
	head := strings.Fields(key)
	for _, title := range titles {
		words := strings.Fields(suggestionKey(title))
		for i := len(head); i < len(words); i++ {
			starts := func(prefix string) bool { return strings.HasPrefix(words[i], prefix) }
			if slices.Equal(words[i-len(head):i], head) && slices.ContainsFunc(prefixes, starts) {
				put(&counts, words[i], counts[words[i]]+1)
			}
		}
	}
	return counts
}

// startsTitle reports whether the title of an allowed document starts with a key.
func (sc *scope) startsTitle(key string) bool {
	for seg := range sc.view.segs {
		s := sc.view.segs[seg].seg
		isAllowed := func(t sortedTitle) bool { return sc.isAllowed(seg, s.docStart[s.byID[t.idRank()]]) }

		whole, continued := s.titlesStarting(key)
		if slices.ContainsFunc(whole, isAllowed) || slices.ContainsFunc(continued, isAllowed) {
			return true
		}
	}
	return false
}
