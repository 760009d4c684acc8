package search

import (
	"bytes"
	"math"
	"slices"

	"granary.dev/granary/internal/search/analysis"
)

// The parameters of BM25.
const (
	bm25K1 = 1.2
	bm25B  = 0.75
)

// wordTerm is a query word with its posting lists. Its forms in several languages count as one
// word, with one IDF from the sum of their frequencies.
type wordTerm struct {
	analysis.QueryTerm
	df    int
	idf   float64
	lists []wordList
	named []namedDoc

	// The lists of alternatives omit the chunks of earlier lists. Readers share them, so that must include
	// the lists in which this reader sees nothing.
	hiddenLists      []wordList
	hasPrefixMatches bool // see [expander.addPrefixMatches]
}

// addList adds a list of a segment, and returns the number of its visible chunks.
func (t *wordTerm) addList(l wordList, s *segView) (visible int) {
	if visible = s.countVisible(&l); visible > 0 {
		t.lists = append(t.lists, l)
	} else if postingCount(l.list) > 0 {
		t.hiddenLists = append(t.hiddenLists, l)
	}
	return visible
}

// wordList is a posting list that a query word matches in one segment.
type wordList struct {
	seg   int
	list  []byte
	share float32 // of the word's weight

	// These say with which other lists of the word it may share a chunk, see [highestShare].
	languages  analysis.Languages // 0: all
	isDisjoint bool

	// Faster ways to read a long list. Each may be nil.
	skips   []skip
	index   *listIndex // of a term or of a cached alternative
	dense   []uint8    // of a frequent term: its frequency in each chunk
	members bitmap     // of a frequent prefix
}

// bytes returns the memory of a list that is not that of a term.
func (l *wordList) bytes() int {
	return cap(l.list) + 8*(len(l.skips)+len(l.members))
}

// namedDoc is a document whose name contains a query word.
type namedDoc struct {
	seg   int
	doc   uint32
	share float32
}

// lookUp finds the posting lists of the words and their idf.
func (sc *scope) lookUp(words []analysis.QueryTerm) []wordTerm {
	v := sc.view
	terms := make([]wordTerm, len(words))
	perWord := min(len(v.segs), 16)
	lists := make([]wordList, perWord*len(words))

	v.expectWords(words)
	sc.spread(len(words), func(n int) {
		t := wordTerm{QueryTerm: words[n], lists: lists[n*perWord:][:0:perWord]}
		for i := range v.segs {
			for _, f := range t.Forms {
				t.addSegment(i, &v.segs[i], assuming(sc.assumed, f))
			}
		}
		t.df = min(t.df, v.population())
		t.idf = idf(t.df, v.population())
		terms[n] = t
	})
	return terms
}

// addSegment adds a segment's posting lists and name matches for one form.
func (t *wordTerm) addSegment(at int, s *segView, f analysis.Form) {
	d := &s.seg.terms
	for i := d.search(f.Term); i < d.len(); i++ {
		if term := d.term(i); string(term) != f.Term && (!t.Prefix || !bytes.HasPrefix(term, []byte(f.Term))) {
			break
		}
		l := s.seg.postingsIn(i, f)
		l.seg, l.share, l.languages = at, f.Share, f.Languages
		count := t.addList(l, s)
		if count == 0 {
			continue
		}

		if isMostlyHidden := count*selectiveFilter < postingCount(l.list); l.index != nil && !isMostlyHidden {
			t.lists[len(t.lists)-1].dense = s.seg.frequenciesOf(l.index)
		}
		if f.Share > 1-analysis.FoldedShare { // skip the exact spelling: the folded term's count includes it
			t.df += count
		}
	}
	for _, doc := range s.seg.names.find(f.Term, nil) {
		if !s.deadDocs.has(doc) && f.AppliesTo(analysis.LanguageOf(s.seg.docs[doc].language)) {
			t.named = append(t.named, namedDoc{at, doc, f.Share})
			t.df += int(s.seg.docStart[doc+1] - s.seg.docStart[doc])
		}
	}
}

// idf is the inverse document frequency of BM25, always above 0.
func idf(df, n int) float64 {
	return math.Log(1 + (float64(n-df)+0.5)/(float64(df)+0.5))
}

// maxBM25 returns the highest score that any chunk can reach: Σ(idf·(k1+1)).
func maxBM25(terms []wordTerm) float64 {
	sum := 0.0
	for i := range terms {
		weight := terms[i].idf
		switch terms[i].Derived {
		case analysis.DerivedPart: // its compound counts already
			weight *= analysis.PartShare
		case analysis.DerivedVariant: // so does its word
			weight = 0
		case analysis.DerivedCorrection:
			weight /= correctionWeight
		}
		sum += weight * (bm25K1 + 1)
	}
	return sum
}

// nameShare is what a word in a document's name adds to each of its chunks, relative to the
// highest score of that word in a text.
const nameShare = 0.5

// languagesFor returns the languages in which a query is analysed.
func (v *View) languagesFor(language string) []string {
	if language == "" || slices.Contains(v.languages, language) {
		return v.languages
	}
	return append(slices.Clone(v.languages), language)
}
