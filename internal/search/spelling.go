package search

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"unicode/utf8"

	"granary.dev/granary/internal/clip"
	"granary.dev/granary/internal/search/analysis"
)

const (
	twoTypoLetters      = 9      // the shortest word that may have two typos
	wrongInitialLetters = 7      // the shortest word that may start with a wrong key: short ones have too many rhymes
	maxCountedPostings  = 10_000 // to compare the frequencies of two words
	stemTypoLetters     = 6      // the shortest stem that is compared with other stems
	maxCheckedWords     = 8      // unknown or rare, per query: more suggest another language, and each costs a dictionary search
)

// Spellings is what one index knows about the words of a query that may be misspelled. Its keys are the
// words as they were typed, and a proposed correction may be "".
type Spellings struct {
	Unknown   map[string]string // proposals for the words that no document matches
	Rare      map[string]string // proposals for the words that few documents have
	Documents map[string]int32  // that have a rare word or a proposal, counted as far as [Correct] needs
}

// speller proposes other words for those of a query. It runs before the search, because the models embed the
// corrected text. A word that expansion finds is no typo, so it has an expander of its own.
type speller struct{ *expander }

func (v *View) newSpeller(ctx context.Context, q *Query) (*speller, error) {
	sc, err := v.newScope(ctx, q)
	return &speller{newExpander(sc)}, err
}

// CheckSpelling looks for typos in q.Text, and proposes the closest words of the documents that q may
// return. It skips common words, numbers, codes, acronyms, quoted phrases and scripts without spaces.
// The selection, which may be nil, is for [Query.Selection].
//
// Its errors are ctx's and those of [Query.Texts].
func (v *View) CheckSpelling(ctx context.Context, q Query) (Spellings, *Selection, error) {
	text := analysis.Truncate(q.Text)
	suspects := slices.DeleteFunc(analysis.PlainWords(text), func(w analysis.Range) bool {
		return q.isCommonWord(strings.ToLower(text[w.Start:w.End]))
	})
	if len(suspects) == 0 {
		return Spellings{}, nil, nil
	}

	sp, err := v.newSpeller(ctx, &q)
	if err != nil {
		return Spellings{}, nil, err
	}
	if sp.asksForID() {
		suspects = nil
	}
	suspects = slices.DeleteFunc(suspects, func(w analysis.Range) bool {
		return q.AsYouType && w.End == len(text) && sp.startsWord(lowerCase(text[w.Start:]))
	})

	out, err := sp.checkWords(ctx, text, suspects)
	return out, &sp.Selection, err
}

func (sp *speller) checkWords(ctx context.Context, text string, suspects []analysis.Range) (out Spellings, err error) {
	seen := make(map[string]bool)
	var synonyms map[string][]alternative
	for _, w := range suspects {
		typed := text[w.Start:w.End]
		if seen[typed] {
			continue
		}
		seen[typed] = true

		word := lowerCase(typed)
		documents := sp.countSpelling(word, maxRareDocuments+1)
		proposals := &out.Unknown
		if documents > 0 {
			proposals = &out.Rare
		}
		if documents > maxRareDocuments || documents > 0 && isTooShort(word) || len(*proposals) == maxCheckedWords {
			continue
		}
		if documents > 0 && sp.isRepeated(word) || sp.isFieldName(word) {
			continue
		}

		if synonyms == nil {
			synonyms = sp.synonymsOfQuery()
		}
		if len(synonyms[word]) > 0 {
			continue
		}

		proposal, known := "", false
		if documents > 0 {
			proposal = sp.usualSpelling(word)
			put(&out.Documents, typed, documents)
		} else if proposal, known, err = sp.proposeFor(ctx, word, sp.query.AsYouType && w.End == len(text)); err != nil {
			return out, err
		} else if known {
			continue
		}
		put(proposals, typed, analysis.WithCaseOf(typed, proposal))
		if proposal != "" {
			put(&out.Documents, (*proposals)[typed], sp.countSpelling(proposal, maxRareDocuments*usualSpellingRatio))
		}
	}
	return out, nil
}

// isRepeated reports whether a visible document uses a spelling so often that it is no slip.
func (sp *speller) isRepeated(word string) bool {
	spelling := analysis.Form{Term: string(analysis.MarkSpelling) + word}

	for seg := range sp.view.segs {
		s := sp.view.segs[seg].seg
		for first := readPostings(s.postingsOfForm(spelling).list); first.next(); {
			if _, ok := sp.firstAllowedFrom(seg, uint32(first.chunk)); !ok {
				continue
			}
			if s.countInDocument(word, s.docOf(uint32(first.chunk))) > maxRareUses {
				return true
			}
		}
	}
	return false
}

// countInDocument returns how often a document has any inflection of a word.
func (s *Segment) countInDocument(word string, doc uint32) (n uint32) {
	l := s.postingsOfForm(analysis.NewStemmer(s.docs[doc].language).FormOf(word, true))
	if l.list == nil {
		return 0
	}

	for p := l.seek(s.docStart[doc]); p.next() && p.chunk < int64(s.docStart[doc+1]); {
		if p.chunk >= int64(s.docStart[doc]) {
			n += p.freq
		}
	}
	return n
}

// put adds an entry to a map, which it makes if needed.
func put[K comparable, V any](m *map[K]V, key K, value V) {
	if *m == nil {
		*m = make(map[K]V)
	}
	(*m)[key] = value
}

func lowerCase(word string) string { return string(analysis.Normalize(nil, word)) }

// proposeFor returns the correction of a word that no visible document spells that way, unless one matches it anyway.
func (sp *speller) proposeFor(
	ctx context.Context,
	word string,
	isUnfinished bool,
) (proposal string, known bool, err error) {
	t := &sp.lookUp([]analysis.QueryTerm{sp.plainTerm(analysis.QueryTerm{Word: word, Unfinished: isUnfinished})})[0]
	if sp.isKnown(t) || sp.isLabel(t) {
		return "", true, nil
	}
	alternatives, err := sp.verifyPhrases(ctx, t, sp.alternativesOf(t, nil))
	sp.addAlternatives(t, alternatives)
	if err != nil || sp.isKnown(t) {
		return "", true, err
	}
	return sp.closestWord(t), false, nil
}

// usualSpelling returns the word of the most visible documents that is one typo from word, or "".
// Another ending is no typo.
func (sp *speller) usualSpelling(word string) (best string) {
	found, most := sp.spellingsNear(word, 1, false), int32(0)
	slices.Sort(found)
	for _, other := range slices.Compact(found) {
		if strings.HasPrefix(word, other) || strings.HasPrefix(other, word) || analysis.IsStopWord(other) ||
			analysis.StripAccents(word) == analysis.StripAccents(other) || sp.isSameWord(word, other) {
			continue
		}
		if n := sp.countSpelling(other, maxCountedPostings); n > most {
			best, most = other, n
		}
	}
	return best
}

func (q *Query) isCommonWord(word string) bool {
	return analysis.IsStopWord(word) || analysis.IsQuestionWord(word) || q.IsCommonWord != nil && q.IsCommonWord(word)
}

// closestWord returns the word of a visible document that was most likely meant, or "". It tries
// the likelier kinds of typos first.
func (sp *speller) closestWord(t *wordTerm) string {
	word := t.Word
	found := sp.spellingsNear(word, 1, false)
	if isTooShort(word) { // only a missing letter
		return sp.likeliest(word, slices.DeleteFunc(found, isTooShort))
	}
	if len(found) == 0 {
		short := analysis.CountLetters(word) < wrongInitialLetters
		found = slices.DeleteFunc(sp.spellingsNear(word, 1, true), func(w string) bool {
			return short && hasWrongKey(word, w)
		})
	}
	if len(found) == 0 && len(sp.splitCompound(t)) == 2 {
		return "" // a compound of known words
	}
	if len(found) == 0 && analysis.CountLetters(word) >= twoTypoLetters {
		found = sp.spellingsNear(word, 2, false)
	}
	if len(found) == 0 {
		found = sp.inflectionsNear(word)
	}
	return sp.likeliest(word, found)
}

func isTooShort(word string) bool { return analysis.CountLetters(word) < analysis.MinTypoLetters }

// likeliest returns the closest of the found words and then the most frequent, or "".
func (sp *speller) likeliest(word string, found []string) string {
	slices.Sort(found)
	if found = slices.Compact(found); len(found) < 2 {
		return strings.Join(found, "")
	}
	best, bestCost, bestCount := "", 0, 0
	for _, candidate := range found {
		cost, count := typoCost(word, candidate), 0
		if !analysis.IsStopWord(candidate) { // frequent, but of no use to a search
			count = sp.countVisible(candidate)
		}
		if best == "" || cmp.Or(cmp.Compare(cost, bestCost), cmp.Compare(bestCount, count)) < 0 {
			best, bestCost, bestCount = candidate, cost, count
		}
	}
	return best
}

// spellingsNear returns the words of visible documents and of synonym rules within some edits of word.
// Their first letter is that of word unless anyInitial is set.
func (sp *speller) spellingsNear(word string, edits int, anyInitial bool) []string {
	indexed := sp.wordsOfSegments(func(i int) (found []string) {
		d := &sp.view.segs[i].seg.terms
		for at := range d.near(string(analysis.MarkSpelling), word, edits, anyInitial, sp.view.segs[i].visibleTerms()) {
			if term := d.term(at)[1:]; utf8.RuneCount(term) >= analysis.MinTypoLetters-1 &&
				sp.isSpellingVisible(i, d.list(at)) {
				found = append(found, string(term))
			}
		}
		return found
	})
	return append(sp.synonymsNear(word, edits, anyInitial), indexed...)
}

// inflectionsNear returns the words of visible documents whose stem is one edit from that of word:
// "librarey" for "libraries".
func (sp *speller) inflectionsNear(word string) (found []string) {
	// Most languages agree on the stem, and then share one walk of the dictionary.
	languagesOf := make(map[string][]string)
	for j := range sp.stemmers() {
		s := &sp.cachedStemmers[j]
		if stem := s.Stem(word); utf8.RuneCountInString(stem) >= stemTypoLetters {
			languagesOf[stem] = append(languagesOf[stem], s.Language)
		}
	}

	found = sp.wordsOfSegments(func(i int) (found []string) {
		var stemmers stemmerCache
		d := &sp.view.segs[i].seg.terms
		for stem, languages := range languagesOf {
			for at := range d.near("", stem, 1, false, sp.view.segs[i].visibleTerms()) {
				if !sp.isVisible(i, d.list(at)) {
					continue
				}
				for _, language := range languages {
					found = sp.appendInflections(found, i, string(d.term(at)), stemmers.of(language), word)
				}
			}
		}
		return found
	})

	if len(found) == 0 && strings.HasSuffix(word, "s") && len(word) > analysis.MinTypoLetters+1 {
		return sp.spellingsNear(word[:len(word)-1], 1, false)
	}
	if len(found) == 0 &&
		len(word) > analysis.MinTypoLetters { // the documents' language may have no stemmer, or be unknown
		return sp.spellingsNear(word+"s", 1, false)
	}
	return found
}

// appendInflections appends the visible words of a segment that have a stem and resemble typed.
func (sp *speller) appendInflections(
	found []string,
	seg int,
	stem string,
	s *analysis.Stemmer,
	typed string,
) []string {
	const (
		maxEdits    = 4 // the typo and an ending
		stemmedTail = 2 // final letters of a stem that may differ from the word
	)
	d := &sp.view.segs[seg].seg.terms
	prefix := clip.Bytes(stem, len(stem)-stemmedTail)
	for at, rest := range d.withPrefix(string(analysis.MarkSpelling) + prefix) {
		word := prefix + string(rest)
		if s.Stem(word) == stem && analysis.EditDistance(typed, word) <= maxEdits &&
			sp.isSpellingVisible(seg, d.list(at)) {
			found = append(found, word)
		}
	}
	return found
}

// countVisible counts the visible chunks that match a word, up to a limit.
func (sp *speller) countVisible(word string) (n int) {
	for _, l := range sp.lookUp([]analysis.QueryTerm{sp.plainTerm(analysis.QueryTerm{Word: word})})[0].lists {
		for p := readPostings(l.list); l.share > 1-analysis.FoldedShare && n < maxCountedPostings && p.next(); {
			if sp.isAllowed(l.seg, uint32(p.chunk)) {
				n++
			}
		}
	}
	return n
}

// typoCost ranks the words that typed may stand for: by edit distance, and then a word that has
// all typed letters before one for which a wrong key was hit.
func typoCost(typed, word string) int {
	if hasWrongKey(typed, word) {
		return 2*analysis.EditDistance(typed, word) + 1
	}
	return 2 * analysis.EditDistance(typed, word)
}

// hasWrongKey reports whether typed has a letter that word lacks.
func hasWrongKey(typed, word string) bool {
	return strings.ContainsFunc(typed, func(r rune) bool { return !strings.ContainsRune(word, r) })
}
