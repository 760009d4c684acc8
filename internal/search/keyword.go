package search

import (
	"bytes"
	"math"
)

// The parameters of BM25.
const (
	bm25K1 = 1.2
	bm25B  = 0.75
)

// wordTerm is a query word with its posting lists. Its forms in several languages count as one
// word, with one IDF from the sum of their frequencies.
type wordTerm struct {
	queryTerm
	df    int
	idf   float64
	lists []wordList
	named []namedDoc
}

type wordList struct {
	seg   int
	list  []byte
	share float32 // of the word's weight
	term  int     // index in the segment's dictionary
	skips []skip  // set by the first lookup of a chunk
}

// namedDoc is a document whose name contains a query word.
type namedDoc struct {
	seg   int
	doc   uint32
	share float32
}

// accumulator holds a score for each chunk of a view, and lists the chunks that have one. So the
// cost of selecting and clearing depends on the matches, not on the size of the index. All scores
// are zero between uses.
type accumulator struct {
	scores  []float32
	touched []uint32 // chunks with a score are touched[:n]; one longer than scores
	n       int
	near    []scoredChunk // buffer for [wordScores.contenders]
	found   []candidate   // buffer for the candidates of a search
}

func (s *viewShared) accumulator(chunks int) *accumulator {
	a, _ := s.scores.Get().(*accumulator)
	if a == nil || cap(a.scores) < chunks {
		size := chunks + chunks/4
		a = &accumulator{scores: make([]float32, size), touched: make([]uint32, size+1)}
	}
	a.scores = a.scores[:chunks]
	a.touched = a.touched[:chunks+1]
	return a
}

// release zeroes the scores and returns the accumulator to the pool.
func (s *viewShared) release(a *accumulator) {
	if a.n > len(a.scores)/16 { // about one score in each CPU cache line
		clear(a.scores)
		a.n = 0
	}
	for _, c := range a.touched[:a.n] {
		a.scores[c] = 0
	}
	a.n = 0
	s.scores.Put(a)
}

// lookUp finds the posting lists of the words and their idf.
func (v *View) lookUp(words []queryTerm) []wordTerm {
	terms := make([]wordTerm, 0, len(words))
	for _, w := range words {
		t := wordTerm{queryTerm: w, lists: make([]wordList, 0, min(len(v.segs), 16))}
		for i := range v.segs {
			for _, f := range w.forms {
				t.addSegment(i, &v.segs[i], f)
			}
		}
		t.df = min(t.df, v.population())
		t.idf = idf(t.df, v.population())
		terms = append(terms, t)
	}
	return terms
}

// addSegment adds a segment's posting lists and name matches for one form.
func (t *wordTerm) addSegment(at int, s *segView, f form) {
	d := &s.seg.terms
	for i := d.search(f.term); i < d.len(); i++ {
		if term := d.term(i); string(term) != f.term && (!t.prefix || !bytes.HasPrefix(term, []byte(f.term))) {
			break
		}
		l, count := s.postingsOf(i)
		if count == 0 {
			continue
		}
		l.seg, l.share = at, f.share
		t.lists = append(t.lists, l)
		if f.share > 1-foldedShare { // skip the exact spelling: the folded term's count includes it
			t.df += count
		}
	}
	for _, doc := range s.seg.names.find(f.term, nil) {
		if !s.deadDocs.has(doc) {
			t.named = append(t.named, namedDoc{at, doc, f.share})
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
		if terms[i].derived == derivedPart { // its compound counts already
			weight *= partShare
		}
		sum += weight * (bm25K1 + 1)
	}
	return sum
}

// nameShare is what a word in a document's name adds to each of its chunks, relative to the
// highest score of that word in a text.
const nameShare = 0.5

// add raises the score of one chunk.
func (a *accumulator) add(chunk uint32, score float32) {
	if a.scores[chunk] == 0 {
		a.touched[a.n] = chunk
		a.n++
	}
	a.scores[chunk] += score
}

// scorer adds one posting list to the scores of a segment.
type scorer struct {
	into                   *accumulator
	base                   uint32
	lengths                []uint16 // of the segment's chunks
	weight, fixed, perTerm float32
}

// add is the inner loop of every keyword search. It decodes a batch of postings before it scores them, so that
// no mispredicted branch interrupts the divisions.
func (s scorer) add(list []byte) {
	var batch [128]posting
	for r := readPostings(list); r.left > 0; {
		s.addBatch(r.nextBatch(batch[:]))
	}
}

func (s *scorer) addBatch(batch []posting) {
	lengths, base, weight, fixed, perTerm := s.lengths, s.base, s.weight, s.fixed, s.perTerm
	scores := s.into.scores[base:][:len(lengths)]
	touched, found := s.into.touched, s.into.n
	for _, p := range batch {
		score := scores[p.chunk]
		touched[found] = base + p.chunk
		found += int((math.Float32bits(score) - 1) >> 31) // 1 if the score is zero
		scores[p.chunk] = score + termScore(weight, float32(p.freq), fixed, perTerm, lengths[p.chunk])
	}
	s.into.n = found
}

// termScore returns what a word adds to the score of a chunk. The conversion keeps the compiler
// from fusing the multiply and add at some call sites but not at others.
func termScore(weight, frequency, fixed, perTerm float32, length uint16) float32 {
	return weight * frequency / (frequency + fixed + float32(perTerm*float32(length)))
}

// prepareTerms analyses, expands and weights the query words.
func (r *searchRun) prepareTerms() {
	if r.query.Mode == ModeVector {
		return
	}
	r.terms, r.bound = weighTerms(r.useCorpus(r.expand(r.analyze())))
	r.result.Weights = make(map[string]float64, len(r.terms))
	for i := range r.terms {
		r.result.Weights[r.terms[i].word] = r.terms[i].idf
	}
}
