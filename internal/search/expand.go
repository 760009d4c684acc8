package search

import (
	"cmp"
	"slices"
)

// Query expansion lets a word match more than its own forms: its synonyms, inflections that no
// stemmer covers, and compounds that contain it. A word and its alternatives score as one term, so
// a rare alternative does not outweigh the word.

// The weights of alternatives, relative to the word as it was typed.
const (
	inflectionShare = 0.9
	synonymShare    = 0.8
	compoundShare   = 0.6
)

// alternative matches the chunks that contain all its words. Each word is a set of index terms.
type alternative struct {
	words [][]string
	share float32
}

// expand looks up the query words with their alternatives, and appends the parts of compounds.
func (r *searchRun) expand(words []queryTerm) []wordTerm {
	terms := r.view.lookUp(words)
	synonyms := r.synonymsOfQuery()
	for i := range words {
		t := &terms[i]
		r.addAlternatives(t, r.alternativesOf(t, synonyms[t.word]))
		word, parts := t.word, r.splitCompound(t)
		for _, part := range r.view.lookUp(parts) {
			if !slices.ContainsFunc(terms, func(o wordTerm) bool { return o.word == part.word }) {
				terms = append(terms, part)
				r.noteExpansion(word, termsOfForms(part.forms))
			}
		}
	}
	return terms
}

// alternativesOf returns the alternatives of a word, by descending share.
func (r *searchRun) alternativesOf(t *wordTerm, synonyms []alternative) (out []alternative) {
	inflections := r.hindiInflections(t.word)
	if variant := r.acronymVariant(&t.queryTerm); variant != "" {
		inflections = r.ownTerms(inflections, variant, t.stem, func(string) bool { return true })
	}
	if len(inflections) > 0 {
		out = append(out, alternative{[][]string{inflections}, inflectionShare})
	}
	out = append(out, synonyms...)
	var compounds []string
	for _, word := range r.compoundsWith(t) {
		compounds = r.ownTerms(compounds, word, true, func(l string) bool { return l == "" || writesClosedCompounds(l) })
	}
	if len(compounds) > 0 {
		out = append(out, alternative{[][]string{compounds}, compoundShare})
	}
	return out
}

// stemmers returns the stemmers of the index's and the query's languages.
func (r *searchRun) stemmers() []stemmer {
	if r.cachedStemmers == nil {
		r.cachedStemmers = stemmersOf(r.view.languagesFor(r.query.Language))
	}
	return r.cachedStemmers
}

// ownTerms appends the term under which each of the wanted languages indexes a word.
func (r *searchRun) ownTerms(to []string, word string, stem bool, wanted func(language string) bool) []string {
	plain := stripAccents(word) == word
	for i := range r.stemmers() {
		switch s := &r.cachedStemmers[i]; {
		case !wanted(s.language):
		case plain:
			to = append(to, s.root(word, stem))
		default:
			to = append(to, s.exactTerm(word, stem))
		}
	}
	return to
}

// plainTerm returns a lower-case word as a query word.
func (r *searchRun) plainTerm(w queryTerm) queryTerm {
	w.stem = true
	return (&queryReader{stemmers: r.stemmers()}).withForms([]queryTerm{w})[0]
}

func termsOfForms(forms []form) []string {
	terms := make([]string, len(forms))
	for i, f := range forms {
		terms[i] = f.term
	}
	return terms
}

// noteExpansion records further terms of a query word for the highlighter.
func (r *searchRun) noteExpansion(word string, terms []string) {
	if r.result.Expansions == nil {
		r.result.Expansions = make(map[string][]string)
	}
	terms = slices.DeleteFunc(slices.Clone(terms), isStopWord)
	r.result.Expansions[word] = append(r.result.Expansions[word], terms...)
}

// addAlternatives adds a posting list for each alternative and segment. A chunk is scored only for
// the first that it matches, and only if it lacks the word itself.
func (r *searchRun) addAlternatives(t *wordTerm, alternatives []alternative) {
	if len(alternatives) == 0 {
		return
	}
	for _, a := range alternatives {
		for i, terms := range a.words {
			slices.Sort(terms)
			a.words[i] = slices.Compact(terms)
			r.noteExpansion(t.word, a.words[i])
		}
	}
	for seg := range r.view.segs {
		var matched bitmap
		for _, a := range alternatives {
			found := r.view.segs[seg].withoutHidden(r.view.segs[seg].seg.terms.match(a.words))
			if len(found) > 0 && matched == nil {
				matched = t.chunksIn(seg, r.view.segs[seg].seg.Chunks())
			}
			t.addList(seg, slices.DeleteFunc(found, func(o occurrence) bool { return matched.has(o.chunk) }), a.share, matched)
		}
	}
	slices.SortStableFunc(t.lists, func(a, b wordList) int { return cmp.Compare(a.seg, b.seg) })
	t.df = min(t.df, r.view.population())
	t.idf = idf(t.df, r.view.population())
}

// chunksIn returns the chunks of a segment that are in the word's lists.
func (t *wordTerm) chunksIn(seg, chunks int) bitmap {
	with := newBitmap(chunks)
	for _, l := range t.lists {
		if l.seg == seg {
			for p := readPostings(l.list); p.next(); {
				with.set(uint32(p.chunk))
			}
		}
	}
	return with
}

// addList adds occurrences as a posting list that is in no dictionary, and marks their chunks.
func (t *wordTerm) addList(seg int, found []occurrence, share float32, matched bitmap) {
	if len(found) == 0 {
		return
	}
	w := beginPostings(nil, len(found))
	for _, o := range found {
		w.add(o.chunk, o.freq)
		matched.set(o.chunk)
	}
	t.lists = append(t.lists, wordList{seg: seg, list: w.out, share: share, skips: buildSkips(w.out)})
	t.df += len(found)
}

// match returns the chunks that contain all words, each with the lowest frequency of any word.
func (d *termDict) match(words [][]string) (found []occurrence) {
	for i, terms := range words {
		if i == 0 {
			found = d.union(terms)
		} else {
			found = d.intersect(found, terms)
		}
	}
	return found
}

// union merges the postings of terms.
func (d *termDict) union(terms []string) (found []occurrence) {
	for _, term := range terms {
		if at, ok := d.find(term); ok {
			for p := readPostings(d.list(at)); p.next(); {
				found = append(found, occurrence{chunk: uint32(p.chunk), freq: p.freq})
			}
		}
	}
	slices.SortFunc(found, func(a, b occurrence) int { return cmp.Compare(a.chunk, b.chunk) })
	merged := found[:0]
	for _, o := range found {
		if n := len(merged); n > 0 && merged[n-1].chunk == o.chunk {
			merged[n-1].freq += o.freq
		} else {
			merged = append(merged, o)
		}
	}
	return merged
}

// intersect keeps the occurrences whose chunks contain any of terms.
func (d *termDict) intersect(found []occurrence, terms []string) []occurrence {
	frequencies := make([]uint32, len(found))
	for _, term := range terms {
		if at, ok := d.find(term); ok {
			list, skips := d.list(at), d.skipsOf(at)
			for i, o := range found {
				frequencies[i] += frequencyIn(list, skips, o.chunk)
			}
		}
	}
	for i := range found {
		found[i].freq = min(found[i].freq, frequencies[i])
	}
	return slices.DeleteFunc(found, func(o occurrence) bool { return o.freq == 0 })
}
