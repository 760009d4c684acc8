package search

import (
	"bytes"
	"encoding/binary"
	"math"
	"slices"

	"granary.dev/granary/internal/search/analysis"
	"granary.dev/granary/internal/search/simd"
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

// scorer adds one posting list to the scores of a segment.
type scorer struct {
	scores  []float32
	maxima  []uint32
	lengths []uint16
	term    simd.BM25
}

// add is the inner loop of every keyword search. It is [postingReader] inlined, without a branch on
// whether a frequency follows, which the CPU cannot predict.
func (s *scorer) add(list []byte) {
	data, scores, lengths, maxima := readPostings(list).data, s.scores, s.lengths[:len(s.scores)], s.maxima
	term := s.term
	for at, chunk := 0, -1; at < len(data); {
		gap := int(data[at])
		for shift := 7; data[at] >= 0x80; shift += 7 {
			at++
			gap += (int(data[at]) - 1) << (shift & 63)
		}
		more := gap & 1
		at += more
		extra := int(data[at]) & -more
		for shift := 7; data[at] >= 0x80; shift += 7 {
			at++
			extra += (int(data[at]) - 1) << (shift & 63)
		}
		at, chunk = at+1, chunk+gap>>1+1
		score := scores[chunk] + term.Score(float32(1+more+extra), lengths[chunk])
		scores[chunk] = score
		block := uint(chunk) / blockChunks
		maxima[block] = max(maxima[block], math.Float32bits(score))
	}
}

// addDense adds a term by its frequency in each chunk. It skips the blocks without an allowed chunk.
func (s *scorer) addDense(frequencies []uint8, allowed bitmap) {
	if allowed == nil {
		simd.AddBM25(s.scores, s.maxima, frequencies, s.lengths, s.term)
		return
	}

	for block := 0; block < len(allowed); block++ {
		first := block
		for block < len(allowed) && allowed[block] != 0 {
			block++
		}
		if from, to := first*blockChunks, min(len(s.scores), block*blockChunks); from < to {
			simd.AddBM25(s.scores[from:to], s.maxima[first:], frequencies[from:], s.lengths[from:], s.term)
		}
	}
}

// addAmong is like add for a few allowed chunks. It skips the parts of the list that have none.
func (s *scorer) addAmong(l *wordList, allowed bitmap) {
	from, previous := len(l.list)-len(readPostings(l.list).data), -1
	wanted, ok := allowed.next(0)

	for i := 0; i < len(l.skips) && ok; i++ {
		end := l.skips[i]
		if wanted <= end.chunk {
			s.addAllowed(l.list[from:end.at], previous, allowed)
			wanted, ok = allowed.next(end.chunk + 1)
		}
		from, previous = int(end.at), int(end.chunk)
	}
	if ok {
		s.addAllowed(l.list[from:], previous, allowed)
	}
}

// addAllowed adds the allowed ones of the postings that follow a chunk. It leaves the scores of the others out of the
// CPU's cache.
func (s *scorer) addAllowed(data []byte, chunk int, allowed bitmap) {
	for at := 0; at < len(data); {
		gap := int(data[at])
		for shift := 7; data[at] >= 0x80; shift += 7 {
			at++
			gap += (int(data[at]) - 1) << (shift & 63)
		}
		last := at // of the gap
		for at += gap & 1; data[at] >= 0x80; at++ {
		}
		if at, chunk = at+1, chunk+gap>>1+1; allowed[chunk>>6]>>(chunk&63)&1 == 0 {
			continue
		}
		extra, _ := binary.Uvarint(data[last+1 : at])
		s.scores[chunk] += s.term.Score(float32(1+gap&1+int(extra)), s.lengths[chunk])
		s.maxima[chunk/blockChunks] = max(s.maxima[chunk/blockChunks], math.Float32bits(s.scores[chunk]))
	}
}

// languagesFor returns the languages in which a query is analysed.
func (v *View) languagesFor(language string) []string {
	if language == "" || slices.Contains(v.languages, language) {
		return v.languages
	}
	return append(slices.Clone(v.languages), language)
}
