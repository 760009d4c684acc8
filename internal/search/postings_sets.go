package search

import (
	"slices"
	"strings"

	"granary.dev/granary/internal/search/analysis"
)

// forms are the index terms that stand for one word.
type forms = []analysis.Form

// formsOf returns terms as forms of all languages.
func formsOf(terms ...string) forms {
	out := make(forms, len(terms))
	for i, term := range terms {
		out[i] = analysis.Form{Term: term, Share: 1}
	}
	return out
}

// compactForms sorts forms, and merges those of one term.
func compactForms(list forms) forms {
	slices.SortFunc(list, func(a, b analysis.Form) int { return strings.Compare(a.Term, b.Term) })

	out := list[:0]
	for _, f := range list {
		if n := len(out); n > 0 && out[n-1].Term == f.Term {
			out[n-1].Languages |= f.Languages
		} else {
			out = append(out, f)
		}
	}
	return out
}

// removeFrom removes the list's chunks from sorted occurrences.
func (l *wordList) removeFrom(found []occurrence) []occurrence {
	if l.index != nil {
		return l.index.members.removeFrom(found)
	}
	if len(found)*lookupCost < postingCount(l.list) {
		return slices.DeleteFunc(found, func(o occurrence) bool { return l.frequency(o.chunk) > 0 })
	}
	p, kept := readPostings(l.list), found[:0]
	for _, o := range found {
		for p.chunk < int64(o.chunk) && p.next() {
		}
		if p.chunk != int64(o.chunk) {
			kept = append(kept, o)
		}
	}
	return kept
}

// encodeList returns occurrences as a posting list that is in no dictionary, or the zero value for none.
func encodeList(found []occurrence) wordList {
	if len(found) == 0 {
		return wordList{}
	}
	list := appendPostings(make([]byte, 0, 2*len(found)+1), found)
	return wordList{list: list, skips: buildSkips(list)}
}

// appendPostings appends the posting list of sorted occurrences.
func appendPostings(to []byte, found []occurrence) []byte {
	w := beginPostings(to, len(found))
	for _, o := range found {
		w.add(o.chunk, o.freq)
	}
	return w.out
}

// match returns the chunks that contain all words, each with the lowest frequency of any word. It leaves
// out the chunks in except, which may be nil.
func (s *Segment) match(words []forms, except bitmap) (found []occurrence) {
	for i, terms := range words {
		if i == 0 {
			found = s.union(terms, except)
		} else {
			found = s.intersect(found, terms)
		}
	}
	return found
}

// union merges the postings of terms, and adds the frequencies of the chunks that have several.
func (s *Segment) union(terms forms, except bitmap) []occurrence {
	type formList struct {
		form *analysis.Form
		list []byte
	}
	var lists []formList
	postings, languages := 0, s.chunkLanguages()

	for i, f := range terms {
		if !f.AppliesTo(languages.all) {
			continue
		}
		at, ok := s.terms.find(f.Term)
		if !ok {
			continue
		}

		// A word can have thousands of compounds. Only for a long list is it worth caching its part in a language.
		list := s.terms.list(at)
		if postingCount(list) >= minCachedUnionPostings {
			list = s.postingsIn(at, f).list
		}
		lists = append(lists, formList{&terms[i], list})
		postings += postingCount(list)
	}

	found := make([]occurrence, 0, postings)
	for _, l := range lists {
		p := readPostings(l.list)
		for p.next() {
			if !except.has(uint32(p.chunk)) && l.form.AppliesTo(languages.of(uint32(p.chunk))) {
				found = append(found, occurrence{chunk: uint32(p.chunk), freq: p.freq})
			}
		}
	}

	if len(lists) < 2 || len(found) < 2 {
		return found
	}
	return sumByChunk(found, s.Chunks())
}

const minCachedUnionPostings = 16 * minCachedPostings

// sumByChunk sorts occurrences, and merges those of one chunk. It overwrites found.
func sumByChunk(found []occurrence, chunks int) []occurrence {
	sorted := sortByChunk(found, chunks)

	out := sorted[:1]
	for _, o := range sorted[1:] {
		if last := &out[len(out)-1]; last.chunk == o.chunk {
			last.freq += o.freq
		} else {
			out = append(out, o)
		}
	}
	return out
}

// sortByChunk is a radix sort. The largest segment that a merge makes takes two rounds.
func sortByChunk(found []occurrence, chunks int) []occurrence {
	const digitBits = 9
	const digits = 1 << digitBits

	next := make([]occurrence, len(found))
	for shift := 0; (chunks-1)>>shift > 0; shift += digitBits {
		var starts [digits + 1]uint32
		for _, o := range found {
			starts[o.chunk>>shift%digits+1]++
		}
		for digit := range digits {
			starts[digit+1] += starts[digit]
		}

		for _, o := range found {
			at := &starts[o.chunk>>shift%digits]
			next[*at] = o
			*at++
		}
		found, next = next, found
	}
	return found
}

// intersect keeps the occurrences whose chunks contain any of terms.
func (s *Segment) intersect(found []occurrence, terms forms) []occurrence {
	frequencies := make([]uint32, len(found))
	for _, term := range terms {
		if l := s.postingsOfForm(term); l.list != nil {
			for i, o := range found {
				frequencies[i] += l.frequency(o.chunk)
			}
		}
	}
	for i := range found {
		found[i].freq = min(found[i].freq, frequencies[i])
	}
	return slices.DeleteFunc(found, func(o occurrence) bool { return o.freq == 0 })
}
