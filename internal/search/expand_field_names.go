package search

import (
	"slices"
	"strings"

	"granary.dev/granary/internal/search/analysis"
	"granary.dev/granary/internal/search/highlight"
)

// People name a field beside its value: shoe size 42. The name alone is no match, because nearly all records have
// it: "vegan burger" must not find vegan: false. So the name matches the records in which that field has the word
// before or after it. The index does not know the field of a word, but it has each record's short fields.

// addFieldNames adds those matches to the words of a query, which must have their other alternatives.
func (e *expander) addFieldNames(words []wordTerm) {
	// The matches of one name must not count as values for the next.
	matches := make(map[int][][]occurrence)
	for i := range words {
		t := &words[i]
		if !e.isFieldName(t.Word) {
			continue
		}

		matches[i] = nil
		if len(words) <= maxFieldQueryWords && !analysis.IsStopWord(t.Word) {
			matches[i] = e.newNamedField(t.Word, e.wordsBeside(words, i)).match()
		}
	}

	for i, chunks := range matches {
		t := &words[i]
		if chunks != nil {
			e.addAlternatives(t, []alternative{{chunks: chunks, share: fieldNameShare}})
		}
		if t.df == 0 {
			t.Whole = true // "price" in a question is no sign that the records are about something else
		}
	}
}

// wordsBeside returns the words on each side of a field's name, up to one that cannot belong to the name as
// "number" does in "invoice number 4712".
func (e *expander) wordsBeside(words []wordTerm, at int) (beside []wordTerm) {
	for _, step := range [...]int{-1, 1} {
		for i := at + step; 0 <= i && i < len(words); i += step {
			beside = append(beside, words[i])
			if t := &words[i]; !t.Whole && t.Derived == 0 && !e.isFieldName(t.Word) {
				break
			}
		}
	}
	return beside
}

// namedField finds the records in which a field with a word in its name has one of some other words.
type namedField struct {
	*expander
	name   string // see [fieldNameTerm]
	others []wordTerm

	values       *highlight.Highlighter   // of others
	isNamed      map[string]bool          // by metadata key
	valueMatches map[[2]string]valueMatch // by value and language
}

func (e *expander) newNamedField(word string, others []wordTerm) *namedField {
	var words, prefixes []string
	for i := range others {
		words = append(words, others[i].Word)
		if others[i].Unfinished {
			prefixes = append(prefixes, analysis.FoldPrefix(others[i].Word))
		}
	}

	values := highlight.New(strings.Join(words, ", "))
	values.Expansions, values.Prefixes = e.indexTerms, slices.Concat(prefixes, e.prefixes)
	return &namedField{expander: e, name: fieldNameTerm(word), others: others, values: values}
}

const (
	// maxFieldQueryWords is the longest query that may name a field. The parts of a code count as words.
	maxFieldQueryWords = 32
	// maxComparedRecords bounds the records whose fields a plain search compares for one word of the query.
	maxComparedRecords = 4096
	// maxComparedValues bounds the different values that any search compares for one name.
	maxComparedValues = 20_000
)

// match returns the allowed chunks of those records, by segment.
func (f *namedField) match() [][]occurrence {
	candidates := f.view.noChunks()
	for i := range f.others {
		// A frequent word says little, so a ranking can do without it.
		if t := &f.others[i]; t.df <= maxComparedRecords || f.query.exhaustive {
			for seg := range candidates {
				candidates[seg].add(t.chunksIn(seg, f.view.segs[seg].seg.Chunks()))
			}
		}
	}

	f.addCompounds(candidates)

	found := make([][]occurrence, len(candidates))
	for seg, chunks := range candidates {
		s := f.view.segs[seg].seg
		named := s.postingsOfForm(analysis.Form{Term: f.name})
		for c, ok := chunks.next(0); ok && named.list != nil; c, ok = chunks.next(c + 1) {
			if !f.isAllowed(seg, c) || named.frequency(c) == 0 {
				continue
			}
			if match := f.bestValue(s, s.docOf(c)); match != noValue {
				found[seg] = append(found[seg], occurrence{chunk: c, freq: uint32(match)})
			}
		}
	}
	return found
}

// addCompounds lets values match by the compounds in some chunks.
func (f *namedField) addCompounds(candidates []bitmap) {
	if len(f.compounds) == 0 {
		return
	}

	var docs []docRef
	for seg, chunks := range candidates {
		for c, ok := chunks.next(0); ok; c, ok = chunks.next(c + 1) {
			if f.isAllowed(seg, c) {
				docs = append(docs, docRef{seg, f.view.segs[seg].seg.docOf(c)})
			}
		}
	}
	f.values.Expansions = f.termsIn(f.view, slices.Compact(docs))
}

// valueMatch says how well a value matches, as a term frequency. So "size 42" ranks 42 above 42.5.
type valueMatch uint8

const (
	noValue     valueMatch = 0
	partOfValue valueMatch = 1
	wholeValue  valueMatch = 3
)

func (f *namedField) compare(value, language string) valueMatch {
	switch {
	case slices.ContainsFunc(f.others, func(t wordTerm) bool { return strings.EqualFold(t.Word, value) }):
		return wholeValue
	case len(f.values.Marks(value, language)) > 0:
		return partOfValue
	}
	return noValue
}

func (f *namedField) bestValue(s *Segment, doc uint32) (best valueMatch) {
	for field := range s.descs[doc].Load().metadata.All {
		if !f.names(field.Key) {
			continue
		}

		key := [2]string{field.Value, s.docs[doc].language}
		matches, known := f.valueMatches[key]
		if !known && len(f.valueMatches) == maxComparedValues {
			f.unverified = true
		} else if !known {
			matches = f.compare(field.Value, s.docs[doc].language)
			put(&f.valueMatches, key, matches)
		}
		best = max(best, matches)
	}
	return best
}

// names reports whether the word is in a metadata key that the caller may see.
func (f *namedField) names(key string) bool {
	isNamed, known := f.isNamed[key]
	if !known {
		isName := func(w analysis.QueryTerm) bool { return fieldNameTerm(w.Word) == f.name }
		isNamed = !f.view.hidden.Hides(key) && slices.ContainsFunc(analysis.AnalyzeAll(key, nil), isName)
		put(&f.isNamed, key, isNamed)
	}
	return isNamed
}
