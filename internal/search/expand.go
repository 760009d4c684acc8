package search

import (
	"cmp"
	"context"
	"encoding/binary"
	"slices"
	"strconv"

	"granary.dev/granary/internal/search/analysis"
)

// Query expansion lets a word match more than its own forms: its synonyms, inflections that no
// stemmer covers, its other spellings, and compounds that contain it. A word and its
// alternatives score as one term, so a rare alternative does not outweigh the word.
//
// Whether a document matches must not depend on how frequent a word is in other documents. Only a plain search may
// skip an expensive alternative, and only if the word itself has enough matches, see [expander.hasEnoughMatches].

// The weights of alternatives, relative to the word as it was typed.
const (
	joinedShare     = 1 // two words of the query as one
	inflectionShare = 0.9
	splitShare      = 0.9
	closeWordShare  = 0.9 // relative to the likeliest correction
	prefixShare     = 0.8
	synonymShare    = 0.8
	compoundShare   = 0.6
	completionShare = 0.6 // another form of a word that is being typed
	fieldNameShare  = 0.6
)

// alternative matches the chunks that contain all its words. Each word is a set of index terms.
type alternative struct {
	words    []forms
	prefixes []string // if there are any, a further word must start with one of them
	share    float32
	// phrase, if set, must occur in the chunk's text. [expander.verifyPhrases] replaces it with chunks.
	phrase string
	chunks [][]occurrence // by segment; nil: look up words

	// compounds, if set, has the matches of part by segment, and takes the place of words.
	compounds []compoundMatches
	part      compoundPart

	isEnglishPlural bool // or singular: it has one word, see [Segment.matchWithoutEnglishStems]
}

// matchIn returns the chunks of a segment that have the words of the alternative, in any order.
func (a *alternative) matchIn(s *Segment, except bitmap) []occurrence {
	if a.isEnglishPlural {
		return s.matchWithoutEnglishStems(a.words[0], except)
	}
	if len(a.words) == 0 {
		return s.matchPrefixes(a.prefixes, except)
	}

	found := s.match(a.words, except)
	if len(a.prefixes) == 0 || len(found) == 0 {
		return found
	}
	lists := s.listsOfPrefixes(a.prefixes)
	return slices.DeleteFunc(found, func(o occurrence) bool {
		return !slices.ContainsFunc(lists, func(l wordList) bool { return l.frequency(o.chunk) > 0 })
	})
}

// expansion is the result of query expansion. Later stages do not modify it.
type expansion struct {
	words     []analysis.QueryTerm // as they were typed, and their corrections
	languages []string             // in which they were analysed
	terms     []wordTerm           // the words with their alternatives, and then the words that are derived from them

	indexTerms map[string][]string            // see [Result.Expansions]; without the compounds
	compounds  map[string][][]compoundMatches // by word, alternative and segment
	prefixes   []string                       // see [Result.Prefixes]
	halves     map[string][][2]wordTerm       // of the words that are compounds of two others; only for counting
	unverified bool                           // there were too many texts to read for an alternative
}

// expander is the stage that turns the text of a query into an [expansion].
type expander struct {
	*scope
	expansion

	verified       map[phraseKey]verifiedPhrase
	textsRead      int                // to verify them
	sameWords      map[[2]string]bool // see [expander.isSameWord]
	cachedStemmers []analysis.Stemmer
}

func newExpander(sc *scope) *expander { return &expander{scope: sc} }

// expandQuery analyses and expands the query. A semantic search has no words. Its errors are those of [Query.Texts].
func (e *expander) expandQuery(ctx context.Context) (_ *expansion, err error) {
	if e.query.Mode == ModeVector {
		return &e.expansion, nil
	}
	if e.query.expanded != nil {
		return e.query.expanded, nil
	}

	e.languages = e.view.languagesFor(e.query.Language)
	e.words = e.addCorrections(e.query.wordOptions().Analyze(e.query.Text, e.languages))
	e.terms, err = e.expand(ctx, e.words)
	return &e.expansion, err
}

// expand looks up the query words with their alternatives, and appends the parts of compounds and the
// words that two of them make. Its errors are those of [Query.Texts].
func (e *expander) expand(ctx context.Context, words []analysis.QueryTerm) ([]wordTerm, error) {
	terms := e.lookUp(words)
	synonyms, joined := e.synonymsOfQuery(), e.joinedWords(len(words))

	for i := range words {
		t := &terms[i]
		if t.Unfinished {
			e.addPrefixMatches(t)
		}

		alternatives := append(joinedAlternatives(joined, t.Word), e.alternativesOf(t, synonyms[t.Word])...)
		alternatives, err := e.verifyPhrases(ctx, t, append(alternatives, e.closeWords(t)...))
		if err != nil {
			return nil, err
		}
		e.addAlternatives(t, alternatives)
		if e.query.exhaustive {
			put(&e.halves, t.Word, e.allHalves(t))
		}

		word, parts := t.Word, e.splitCompound(t)
		for _, part := range e.lookUp(parts) {
			if !hasWord(terms, part.Word) {
				terms = append(terms, part)
				e.noteExpansion(word, part.Forms)
			}
		}
	}

	e.addFieldNames(terms[:len(words)])
	return e.addJoinedTerms(ctx, terms, joined)
}

// hasEnoughMatches reports whether a word has more matches than a plain search has hits, so that weaker ones
// would hardly be returned.
func (e *expander) hasEnoughMatches(t *wordTerm) bool {
	missing := cmp.Or(e.query.TopN, DefaultTopN)
	if e.query.exhaustive || t.df < missing {
		return false
	}

	for _, l := range t.lists {
		for p := readPostings(l.list); missing > 0 && p.next(); {
			if e.isAllowed(l.seg, uint32(p.chunk)) {
				missing--
			}
		}
	}
	return missing == 0
}

func hasWord(terms []wordTerm, word string) bool {
	return slices.ContainsFunc(terms, func(t wordTerm) bool { return t.Word == word })
}

// alternativesOf returns the alternatives of a word, by descending share.
func (e *expander) alternativesOf(t *wordTerm, synonyms []alternative) (out []alternative) {
	if e.isFrequentFragment(t) {
		return synonyms
	}
	return slices.Concat(e.inflectionsOf(t), e.splitAlternatives(t), e.codeAlternatives(t), synonyms,
		e.syllableAlternatives(t), e.compoundAlternatives(t), e.lastKeyAlternatives(t))
}

// inflectionsOf returns the forms and spellings of a word that its stems do not cover.
func (e *expander) inflectionsOf(t *wordTerm) (out []alternative) {
	inflections := formsOf(e.hindiInflections(t.Word)...)
	if variant := e.acronymVariant(&t.QueryTerm); variant != "" {
		inflections = e.ownTerms(inflections, variant, t.Stem, func(string) bool { return true })
	}
	for _, language := range e.view.languages {
		if other := analysis.Respell(t.Word, language); other != t.Word {
			inflections = e.ownTerms(inflections, other, t.Stem, func(string) bool { return true })
		}
	}

	if len(inflections) > 0 {
		out = append(out, alternative{words: []forms{inflections}, share: inflectionShare})
	}
	return append(out, e.pluralAlternatives(t)...)
}

// stemmers returns the stemmers of the index's and the query's languages.
func (e *expander) stemmers() []analysis.Stemmer {
	if e.cachedStemmers == nil {
		e.cachedStemmers = analysis.StemmersOf(e.view.languagesFor(e.query.Language))
	}
	return e.cachedStemmers
}

// ownTerms appends the term under which each of the wanted languages indexes a word.
func (e *expander) ownTerms(to forms, word string, stem bool, wanted func(language string) bool) forms {
	for i := range e.stemmers() {
		if s := &e.cachedStemmers[i]; wanted(s.Language) {
			to = append(to, s.FormOf(word, stem))
		}
	}
	return to
}

// plainTerm returns a lower-case word as a query word.
func (e *expander) plainTerm(w analysis.QueryTerm) analysis.QueryTerm {
	return analysis.PlainTerm(w, e.stemmers())
}

// noteExpansion records further terms of a query word for the highlighter.
func (e *expander) noteExpansion(word string, further forms) {
	if e.indexTerms == nil {
		e.indexTerms = make(map[string][]string)
	}
	terms := slices.DeleteFunc(analysis.TermsOfForms(further), analysis.IsStopWord)
	e.indexTerms[word] = append(e.indexTerms[word], terms...)
}

// addAlternatives adds a posting list for each alternative and segment. A chunk is scored only for
// the first that it matches, and only if it lacks the word itself.
func (e *expander) addAlternatives(t *wordTerm, alternatives []alternative) {
	for _, a := range alternatives {
		for i, terms := range a.words {
			a.words[i] = compactForms(terms)
			e.noteExpansion(t.Word, a.words[i])
		}
		if a.compounds != nil {
			put(&e.compounds, t.Word, append(e.compounds[t.Word], a.compounds))
		}
	}
	if alternatives = t.withoutOwnForms(alternatives); len(alternatives) == 0 {
		return
	}

	for i, a := range alternatives {
		key := e.mergeKey(t, alternatives[:i+1])
		lists := make([]wordList, len(e.view.segs))
		e.spread(len(lists), func(seg int) { lists[seg] = t.listOf(a, key, seg, &e.view.segs[seg]) })
		before := t.df
		for seg, l := range lists {
			l.seg, l.share, l.isDisjoint = seg, a.share, true
			t.df += t.addList(l, &e.view.segs[seg])
		}
		if t.df > before {
			e.prefixes = append(e.prefixes, a.prefixes...)
		}
	}
	t.recount(e.view)
}

// recount updates a word that has got further lists.
func (t *wordTerm) recount(v *View) {
	slices.SortStableFunc(t.lists, func(a, b wordList) int { return cmp.Compare(a.seg, b.seg) })
	t.df = min(t.df, v.population())
	t.idf = idf(t.df, v.population())
}

// listOf returns the chunks of a segment that match an alternative and are in none of the word's lists. A frequent
// word can have hundreds of compounds, so long lists are cached for all readers, unless key is "".
func (t *wordTerm) listOf(a alternative, key string, seg int, s *segView) wordList {
	d := &s.seg.terms
	if l, ok := d.cache.merged.get(key); ok {
		return l
	}

	// A cached list serves views with other deletions and masks too, so it keeps all chunks.
	hidden := s.hiddenChunks()
	if key != "" {
		hidden = nil
	}

	var found []occurrence
	switch {
	case a.chunks != nil:
		found = slices.Clone(a.chunks[seg])
	case a.compounds != nil:
		found = a.compounds[seg].occurrences(hidden)
	default:
		found = a.matchIn(s.seg, hidden)
	}

	long := len(found) >= minCachedPostings
	for _, lists := range [...][]wordList{t.lists, t.hiddenLists} {
		for i := range lists {
			if l := &lists[i]; l.seg == seg {
				found = l.removeFrom(found)
			}
		}
	}
	if !long || key == "" {
		return encodeList(found)
	}

	x := s.seg.newListIndex(shrinkToFit(appendPostings(make([]byte, 0, 2*len(found)), found)))
	l := wordList{list: x.list, skips: x.skips, index: x}
	d.cache.merged.put(key, l, len(key)+cap(x.list)+x.bytes(), d.postingBytes()/mergedListsShare)
	return l
}

// mergeKey identifies a merged list by the forms of a word, and of the alternatives up to the list's own. It is ""
// if the list depends on more than the segment.
func (e *expander) mergeKey(t *wordTerm, alternatives []alternative) string {
	key := append(make([]byte, 0, 256), t.Word...)
	key = strconv.AppendBool(strconv.AppendBool(key, t.hasPrefixMatches), t.Prefix)

	// The separators do not occur in UTF-8.
	add := func(word forms, assumed analysis.Languages) {
		key = append(key, 0xff)
		for _, f := range word {
			key = append(append(key, f.Term...), 0xfe)
			key = binary.LittleEndian.AppendUint32(key, uint32(assuming(assumed, f).Languages))
		}
	}

	add(t.Forms, e.assumed)
	for _, a := range alternatives {
		if a.phrase != "" || a.chunks != nil {
			return ""
		}
		flags := flagIf(a.isEnglishPlural, 1) | flagIf(a.part.isUnfinished, 2) | flagIf(a.part.assumesEnglish, 4)
		key = append(append(key, 0xfd, byte(flags)), a.part.word...)
		for _, word := range a.words {
			add(word, 0)
		}
		for _, prefix := range a.prefixes {
			key = append(append(key, 0xfc), prefix...)
		}
	}
	return string(key)
}

// hasForm reports whether the word matches a form in all its languages.
func (t *wordTerm) hasForm(f analysis.Form) bool {
	return slices.ContainsFunc(t.Forms, func(own analysis.Form) bool {
		return own.Term == f.Term && f.Languages&^own.Languages == 0
	})
}

// withoutOwnForms drops the terms that the word matches anyway. A plural often has the stem of its singular.
func (t *wordTerm) withoutOwnForms(alternatives []alternative) (out []alternative) {
	for _, a := range alternatives {
		if len(a.words) == 1 && a.prefixes == nil {
			a.words = []forms{slices.DeleteFunc(slices.Clone(a.words[0]), t.hasForm)}
		}
		if len(a.words) != 1 || len(a.words[0]) > 0 {
			out = append(out, a)
		}
	}
	return out
}

// assumedForms returns a copy of some forms that also covers the documents of an unknown language.
func (e *expander) assumedForms(list forms) forms {
	out := make(forms, len(list))
	for i, f := range list {
		out[i] = assuming(e.assumed, f)
	}
	return out
}

// addCorrections appends the corrections that are searched besides their words.
func (e *expander) addCorrections(words []analysis.QueryTerm) []analysis.QueryTerm {
	find := func(word string) int {
		return slices.IndexFunc(words, func(w analysis.QueryTerm) bool { return w.Word == word })
	}
	for _, c := range e.query.Corrections {
		at, word := find(lowerCase(c.Original)), lowerCase(c.Corrected)
		if c.Kind == CorrectionOfSlip || at < 0 {
			continue
		}
		added := analysis.QueryTerm{Word: word, Part: words[at].Part, Derived: analysis.DerivedVariant}
		if c.Kind == CorrectionOfUnknown { // the correction stands in for the word in the highest possible score
			words[at].Whole, added.Derived = true, analysis.DerivedCorrection
		}
		if find(word) < 0 && !analysis.IsStopWord(word) && !analysis.IsQuestionWord(word) {
			words = append(words, e.plainTerm(added))
		}
	}
	return words
}
