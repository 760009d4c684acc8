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

// Correction is a misspelled word of a query, and the word that replaced it.
type Correction struct{ Original, Corrected string }

// Corrected is the result of [View.Correct].
type Corrected struct {
	Text        string // the corrected query; empty if there are no corrections
	Corrections []Correction
	Selection   *Selection `json:"-"` // for [Query.Selection]; may be nil
	// Unknown maps the words that no document matches to their corrections, or to "".
	Unknown map[string]string `json:"-"`
}

const (
	twoTypoLetters      = 9 // the shortest word that may have two typos
	wrongInitialLetters = 7 // the shortest word that may start with a wrong key: short ones have too many rhymes
	stemTypoLetters     = 6 // the shortest stem that is compared with other stems
	maxUnknownWords     = 8 // per query: more suggest another language, and each costs a dictionary search
)

// Correct replaces each misspelled word of q.Text with the closest word of the documents that q may
// return. A word is misspelled if it is not a common word, and none of those documents matches it.
// Numbers, codes, acronyms, quoted phrases and scripts without spaces are never changed.
//
// The only error is ctx's.
func (v *View) Correct(ctx context.Context, q Query) (out Corrected, err error) {
	text := analysis.Truncate(q.Text)
	suspects := slices.DeleteFunc(analysis.PlainWords(text), func(w analysis.Range) bool { return q.isCommonWord(strings.ToLower(text[w.Start:w.End])) })
	if len(suspects) == 0 {
		return out, nil
	}
	r := searchRun{view: v, query: q}
	if err := r.selectChunks(ctx); err != nil {
		return out, err
	}
	unknown := r.findReplacements(text, suspects)
	out = Replace(q.Text, unknown)
	out.Unknown, out.Selection = unknown, &Selection{view: v, allowed: r.allowed, chunks: r.result.Plan.Chunks, count: r.result.Plan.Allowed}
	return out, nil
}

// Replace applies corrections, such as [Corrected.Unknown], to a query.
func Replace(query string, replacements map[string]string) (out Corrected) {
	if len(replacements) == 0 {
		return out
	}
	var corrected strings.Builder
	text, done := analysis.Truncate(query), 0
	for _, w := range analysis.PlainWords(text) {
		c := Correction{Original: text[w.Start:w.End], Corrected: replacements[text[w.Start:w.End]]}
		if c.Corrected == "" {
			continue
		}
		corrected.WriteString(text[done:w.Start] + c.Corrected)
		if done = w.End; !slices.Contains(out.Corrections, c) {
			out.Corrections = append(out.Corrections, c)
		}
	}
	if len(out.Corrections) > 0 {
		out.Text = corrected.String() + query[done:]
	}
	return out
}

// BestCorrection picks among the corrections that several indexes propose for a word: the closest, and then
// the one that most of them propose. Empty proposals do not count.
func BestCorrection(typed string, proposals []string) (best string) {
	votes := make(map[string]int)
	cost := func(word string) int { return typoCost(strings.ToLower(typed), strings.ToLower(word)) }
	for _, p := range proposals {
		if votes[p]++; p != "" && (best == "" || cmp.Or(cost(p)-cost(best), votes[best]-votes[p]) < 0) {
			best = p
		}
	}
	return best
}

// Selection is the evaluated filter of a query in one view.
type Selection struct {
	view          *View
	allowed       []bitmap
	chunks, count int // live, and allowed
}

// selectChunks computes the allowed chunks, unless [View.Correct] has done so.
func (r *searchRun) selectChunks(ctx context.Context) error {
	s := r.query.Selection
	if s == nil || s.view != r.view {
		return r.applyFilter(ctx)
	}
	r.allowed, r.result.Plan.Chunks, r.result.Plan.Allowed = slices.Clone(s.allowed), s.chunks, s.count
	return nil
}

func (q *Query) isCommonWord(word string) bool {
	return analysis.IsStopWord(word) || analysis.IsQuestionWord(word) || q.IsCommonWord != nil && q.IsCommonWord(word)
}

// findReplacements maps the suspects that no document matches to their corrections, or to "" if they have none.
func (r *searchRun) findReplacements(text string, suspects []analysis.Range) map[string]string {
	replacements, seen := make(map[string]string), make(map[string]bool)
	var synonyms map[string][]alternative
	for _, w := range suspects {
		typed := text[w.Start:w.End]
		if seen[typed] || len(replacements) == maxUnknownWords {
			continue
		}
		seen[typed] = true
		word := string(analysis.Normalize(nil, typed))
		if r.hasSpelling(string(analysis.MarkSpelling) + word) {
			continue
		}
		if synonyms == nil {
			synonyms = r.synonymsOfQuery()
		}
		t := &r.view.lookUp([]analysis.QueryTerm{r.plainTerm(analysis.QueryTerm{Word: word})})[0]
		if r.isKnown(t) || len(synonyms[word]) > 0 {
			continue
		}
		if r.addAlternatives(t, r.alternativesOf(t, nil)); !r.isKnown(t) {
			replacements[typed] = analysis.WithCaseOf(typed, r.closestWord(t))
		}
	}
	return replacements
}

// isKnown reports whether a visible document matches a word in its text or name.
func (r *searchRun) isKnown(t *wordTerm) bool {
	return slices.ContainsFunc(t.lists, func(l wordList) bool { return r.isVisible(l.seg, l.list) }) ||
		slices.ContainsFunc(t.named, func(n namedDoc) bool {
			_, ok := r.firstAllowedOf(n)
			return ok
		})
}

// firstAllowedOf returns the first allowed chunk of a document, numbered within its segment.
func (r *searchRun) firstAllowedOf(n namedDoc) (uint32, bool) {
	starts := r.view.segs[n.seg].seg.docStart
	if starts[n.doc] == starts[n.doc+1] {
		return 0, false
	}
	return r.firstAllowedFrom(n.seg, starts[n.doc])
}

// closestWord returns the word of a visible document that was most likely meant, or "". It tries
// the likelier kinds of typos first.
func (r *searchRun) closestWord(t *wordTerm) string {
	word := t.Word
	found := r.spellingsNear(word, 1, false)
	if len(found) == 0 {
		short := analysis.CountLetters(word) < wrongInitialLetters
		found = slices.DeleteFunc(r.spellingsNear(word, 1, true), func(w string) bool { return short && hasWrongKey(word, w) })
	}
	if len(found) == 0 && len(r.splitCompound(t)) == 2 {
		return "" // a compound of known words
	}
	if len(found) == 0 && analysis.CountLetters(word) >= twoTypoLetters {
		found = r.spellingsNear(word, 2, false)
	}
	if len(found) == 0 {
		found = r.inflectionsNear(word)
	}
	slices.Sort(found)
	if found = slices.Compact(found); len(found) < 2 {
		return strings.Join(found, "")
	}
	best, bestCost, bestCount := "", 0, 0
	for _, candidate := range found {
		cost, count := typoCost(word, candidate), 0
		if !analysis.IsStopWord(candidate) { // frequent, but of no use to a search
			count = r.countVisible(candidate)
		}
		if best == "" || cmp.Or(cmp.Compare(cost, bestCost), cmp.Compare(bestCount, count)) < 0 {
			best, bestCost, bestCount = candidate, cost, count
		}
	}
	return best
}

// spellingsNear returns the words of visible documents within some edits of word. Their first letter
// is that of word unless anyInitial is set.
func (r *searchRun) spellingsNear(word string, edits int, anyInitial bool) (found []string) {
	for i := range r.view.segs {
		d := &r.view.segs[i].seg.terms
		for at := range d.near(string(analysis.MarkSpelling), word, edits, anyInitial, r.view.segs[i].visibleTerms()) {
			if term := d.term(at)[1:]; utf8.RuneCount(term) >= analysis.MinTypoLetters-1 && r.isSpellingVisible(i, d.list(at)) {
				found = append(found, string(term))
			}
		}
	}
	return found
}

// inflectionsNear returns the words of visible documents whose stem is one edit from that of word:
// "librarey" for "libraries".
func (r *searchRun) inflectionsNear(word string) (found []string) {
	for j := range r.stemmers() {
		s := &r.cachedStemmers[j]
		stem := s.Stem(word)
		if utf8.RuneCountInString(stem) < stemTypoLetters {
			continue
		}
		for i := range r.view.segs {
			d := &r.view.segs[i].seg.terms
			for at := range d.near("", stem, 1, false, r.view.segs[i].visibleTerms()) {
				if r.isVisible(i, d.list(at)) {
					found = r.appendInflections(found, i, string(d.term(at)), s, word)
				}
			}
		}
	}
	if len(found) == 0 && strings.HasSuffix(word, "s") && len(word) > analysis.MinTypoLetters+1 {
		return r.spellingsNear(word[:len(word)-1], 1, false)
	}
	if len(found) == 0 && len(word) > analysis.MinTypoLetters { // the documents' language may have no stemmer, or be unknown
		return r.spellingsNear(word+"s", 1, false)
	}
	return found
}

// appendInflections appends the visible words of a segment that have a stem and resemble typed.
func (r *searchRun) appendInflections(found []string, seg int, stem string, s *analysis.Stemmer, typed string) []string {
	const (
		maxEdits    = 4 // the typo and an ending
		stemmedTail = 2 // final letters of a stem that may differ from the word
	)
	d := &r.view.segs[seg].seg.terms
	prefix := clip.Bytes(stem, len(stem)-stemmedTail)
	for at, rest := range d.withPrefix(string(analysis.MarkSpelling) + prefix) {
		word := prefix + string(rest)
		if s.Stem(word) == stem && analysis.EditDistance(typed, word) <= maxEdits && r.isSpellingVisible(seg, d.list(at)) {
			found = append(found, word)
		}
	}
	return found
}

// countVisible counts the visible chunks that match a word, up to a limit.
func (r *searchRun) countVisible(word string) (n int) {
	const enough = 10_000
	for _, l := range r.view.lookUp([]analysis.QueryTerm{r.plainTerm(analysis.QueryTerm{Word: word})})[0].lists {
		for p := readPostings(l.list); l.share > 1-analysis.FoldedShare && n < enough && p.next(); {
			if r.isAllowed(l.seg, uint32(p.chunk)) {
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
