package search

import (
	"cmp"
	"context"
	"iter"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"granary.dev/granary/internal/search/analysis"
)

// While a user types, the last word of the query is usually unfinished. Keyword search takes it as a prefix, but a
// model needs a whole word, and so does a correction. That word comes from the documents that the search may return,
// or from the synonym rules.

const (
	// maxCompletions is how many of the most frequent completions are compared by the query's other words.
	maxCompletions = 32
	// maxContextChunks is how many chunks with another word of the query are searched for each of them.
	maxContextChunks = 128
)

// completion is a word that may be what the user is typing.
type completion struct {
	word      string
	documents int // that are visible and have it, times the odds of its typo
	inContext int // chunks that have it, and the rarest other word of the query
}

// Complete returns q.Text with its last word completed. A word that the documents have stays as it is, unless only a
// completion occurs together with the query's other words. So does a word that is followed by anything.
//
// Its only error is ctx's.
func (v *View) Complete(ctx context.Context, q Query) (string, error) {
	sp, err := v.newSpeller(ctx, &q)
	if err != nil {
		return "", err
	}
	return sp.complete(), nil
}

func (sp *speller) complete() string {
	q := sp.query
	before, typed := analysis.CutUnfinishedWord(q.Text)
	word := lowerCase(typed)

	// After other words, a stop word is most likely finished. By itself it may begin any word: so, Sony.
	isStopWord := analysis.IsStopWord(word) || analysis.IsQuestionWord(word)
	if word == "" || isStopWord && analysis.HasWords(before) {
		return q.Text
	}

	found := sp.completionsOf(word, 0, false)
	if len(found) == 0 || sp.asksForID() {
		return q.Text
	}

	chunks := sp.contextChunks(before)
	best := sp.bestCompletion(found, chunks)
	if sp.isWholeWord(word) && (best.inContext == 0 || sp.countAmong(word, chunks) > 0) {
		return q.Text
	}

	// Capitals tell where the parts of a name begin, so the typed ones stay.
	if rest, ok := strings.CutPrefix(best.word, word); ok {
		return q.Text + rest
	}

	return before + analysis.WithCaseOf(typed, best.word)
}

// CompleteMisspelled corrects the last word of q.Text if it is the misspelled beginning of a longer word: hedph for
// headphones. It returns the corrections of [Correct], with that of the last word replaced in this case.
// spellings are those of q.
//
// Its only error is ctx's.
func (v *View) CompleteMisspelled(
	ctx context.Context,
	q Query,
	spellings Spellings,
	corrections Corrections,
) (Corrections, error) {
	before, typed := analysis.CutUnfinishedWord(q.Text)
	word := lowerCase(typed)

	proposal, unknown := spellings.Unknown[typed]
	if !unknown || analysis.IsSlip(word, lowerCase(proposal)) {
		return corrections, nil
	}

	sp, err := v.newSpeller(ctx, &q)
	if err != nil {
		return nil, err
	}

	found := sp.completionsOf(word, 1, false)
	if len(found) == 0 && proposal == "" && !isTooShort(word) {
		// A word that is joined from parts may have only a stem: QuickTime in "QuickTime-Bild".
		if found = sp.completionsAmong("", word, 1, false); len(found) == 0 {
			found = sp.completionsOf(word, 1, true)
		}
	}
	if len(found) == 0 && proposal == "" && analysis.CountLetters(word) >= twoTypoLetters {
		found = sp.completionsOf(word, 2, false)
	}
	if len(found) == 0 {
		return corrections, nil
	}

	// A word that is as long as its correction may be right, and is not replaced.
	chunks := sp.contextChunks(before)
	best := sp.bestCompletion(found, chunks)
	mayGuess := !q.isCommonWord(word) && !isFarFetched(word, best.word, !analysis.HasWords(before))
	if proposal == "" && mayGuess && analysis.EditDistance(word, best.word) <= 1 {
		guess := Correction{typed, analysis.WithCaseOf(typed, best.word), CorrectionOfUnknown}
		return append(corrections, guess), nil
	}
	if best.word == lowerCase(proposal) || analysis.EditDistance(word, best.word) <= 1 {
		return corrections, nil
	}

	// Many words begin within a typo of a few letters, so a whole word is likelier unless the other words say
	// otherwise: hamlt is Hamlet, but lady hamlt is Lady Hamilton.
	if whole := lowerCase(proposal); lacksOneLetter(word, whole) && sp.countAmong(whole, chunks) >= best.inContext {
		return corrections, nil
	}

	corrections = slices.DeleteFunc(corrections, func(c Correction) bool { return c.Original == typed })
	return append(corrections, Correction{Original: typed, Corrected: analysis.WithCaseOf(typed, best.word)}), nil
}

// typoOdds weighs a text that starts within a typo of typed. A letter can be left out in one way, but a wrong key
// can be any of the alphabet, so each of those typos is much rarer.
func typoOdds(text, typed string) int {
	const otherKeys = 25
	if analysis.StartsWithAllKeys(text, typed) {
		return otherKeys
	}
	return 1
}

// lacksOneLetter reports whether typed is word without one of its letters.
func lacksOneLetter(typed, word string) bool {
	return analysis.CountLetters(typed) < analysis.CountLetters(word) && analysis.EditDistance(typed, word) == 1
}

// isWholeWord reports whether a visible document or a synonym rule has exactly this word.
func (sp *speller) isWholeWord(word string) bool {
	if len(word) < analysis.MinSpellingBytes || hasDigit(word) {
		return sp.hasVisibleForm(formsOf(word)) || sp.query.Synonyms.hasWord(word)
	}

	return sp.countSpelling(word, 1) > 0 || sp.query.Synonyms.hasWord(word)
}

func hasDigit(word string) bool { return strings.ContainsFunc(word, unicode.IsDigit) }

// completionsOf returns the most frequent words whose beginning is within some edits of prefix.
func (sp *speller) completionsOf(prefix string, edits int, anyInitial bool) []completion {
	mark := string(analysis.MarkSpelling)
	if hasDigit(prefix) {
		mark = "" // a code is not stemmed, so its term is its spelling
	}
	return sp.completionsAmong(mark, prefix, edits, anyInitial)
}

// completionsAmong is [speller.completionsOf] for the terms with a mark.
func (sp *speller) completionsAmong(mark, prefix string, edits int, anyInitial bool) []completion {
	documents := make(map[string]int)
	for i := range sp.view.segs {
		d := &sp.view.segs[i].seg.terms
		for at := range d.startingNear(mark, prefix, edits, anyInitial) {
			if n := sp.countAllowed(i, d.list(at)); n > 0 {
				documents[string(d.term(at)[len(mark):])] += n
			}
		}
	}
	for _, word := range sp.synonymWords(prefix, false, func(w string) bool { return startsNear(w, prefix, edits) }) {
		documents[word]++
	}

	var found []completion
	for word, n := range documents {
		if word != prefix && !analysis.IsStopWord(word) {
			c := completion{word: word, documents: min(n, maxCountedPostings)}
			if edits > 0 {
				c.documents *= typoOdds(word, prefix)
			}
			found = append(found, c)
		}
	}
	slices.SortFunc(found, func(a, b completion) int {
		if a.documents != b.documents {
			return b.documents - a.documents
		}
		return cmp.Or(len(a.word)-len(b.word), strings.Compare(a.word, b.word))
	})

	return found[:min(len(found), maxCompletions)]
}

// countAllowed counts the postings of a list that the search may return, at least up to maxCountedPostings.
func (sp *speller) countAllowed(seg int, list []byte) (n int) {
	if sp.allowed[seg] == nil {
		return postingCount(list)
	}

	for p := readPostings(list); n < maxCountedPostings && p.next(); {
		if _, ok := sp.firstAllowedFrom(seg, uint32(p.chunk)); ok {
			n++
		}
	}

	return n
}

// bestCompletion returns the completion that most of the chunks have, and among equals the first.
func (sp *speller) bestCompletion(found []completion, chunks []uint32) completion {
	for i := range found {
		found[i].inContext = sp.countAmong(found[i].word, chunks)
	}

	return slices.MaxFunc(found, func(a, b completion) int { return a.inContext - b.inContext })
}

// contextChunks returns some allowed chunks with the rarest word of a text that any of them has.
func (sp *speller) contextChunks(text string) (chunks []uint32) {
	terms := sp.lookUp(analysis.AnalyzeQuery(text, sp.view.languagesFor(sp.query.Language)))
	slices.SortStableFunc(terms, func(a, b wordTerm) int { return a.df - b.df })

	for i := 0; i < len(terms) && len(chunks) == 0; i++ {
		for _, l := range terms[i].lists {
			for p := readPostings(l.list); len(chunks) < maxContextChunks && p.next(); {
				if sp.isAllowed(l.seg, uint32(p.chunk)) {
					chunks = append(chunks, sp.view.segs[l.seg].base+uint32(p.chunk))
				}
			}
		}
	}

	return chunks
}

// countAmong counts those of some chunks that have a form of a word in their text.
func (sp *speller) countAmong(word string, chunks []uint32) (n int) {
	if len(chunks) == 0 {
		return 0
	}

	term := analysis.QueryTerm{Word: word, Forms: []analysis.Form{{Term: word, Share: 1}}}
	if !hasDigit(word) {
		term = sp.plainTerm(analysis.QueryTerm{Word: word})
	}

	t := &sp.lookUp([]analysis.QueryTerm{term})[0]
	for _, chunk := range chunks {
		if sp.view.hasInText(t, chunk) {
			n++
		}
	}

	return n
}

// startingNear yields the indexes of the terms that consist of mark and a word whose beginning is within some edits
// of prefix, each with that beginning. Like [termDict.near], it treats the sorted terms as a trie.
func (d *termDict) startingNear(mark, prefix string, edits int, anyInitial bool) iter.Seq2[int, []byte] {
	initial := mark
	if _, size := utf8.DecodeRuneInString(prefix); !anyInitial {
		initial += prefix[:size]
	}

	return func(yield func(int, []byte) bool) {
		letters := []rune(strings.Map(analysis.BaseLetter, prefix))
		table := analysis.NewEditTable(prefix)
		var bound []byte

		d.expectPrefix(initial)
		for i, end := d.search(initial), d.search(initial+"\xff"); i < end; {
			n, matches := decidingPrefix(table, d.term(i)[len(mark):], edits)
			if n == 0 {
				i++
				continue
			}

			// All terms that start with the same n bytes share the outcome.
			bound = append(append(bound[:0], d.term(i)[:len(mark)+n]...), 0xff)
			if !matches {
				bound = bound[:len(bound)-1]
				bound[len(bound)-1] = nextViableByte(bound[len(bound)-1], letters)
			}
			next := d.seek(i, bound)
			for ; matches && i < next; i++ {
				if !yield(i, d.term(i)[len(mark):][:n]) {
					return
				}
			}
			i = next
		}
	}
}

// decidingPrefix returns the length of the shortest beginning of word that is within some edits of the table's
// word, or that is so distant that no longer one can be. The length is 0 if word ends before either.
func decidingPrefix(table *analysis.EditTable, word []byte, edits int) (n int, matches bool) {
	table.Truncate(0)
	for n < len(word) {
		letter, size := utf8.DecodeRune(word[n:])
		n += size

		if table.Push(analysis.BaseLetter(letter)) > edits {
			return n, false
		}
		if table.Distance() <= edits {
			return n, true
		}
	}

	return 0, false
}

// startsNear reports whether the beginning of a word is within some edits of prefix.
func startsNear(word, prefix string, edits int) bool {
	_, matches := decidingPrefix(analysis.NewEditTable(prefix), []byte(word), edits)
	return matches
}
