package search

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/search/analysis"
	"granary.dev/granary/internal/testkit/testsize"
)

// skewedText returns text with a skewed word distribution. Some words have an accent.
func skewedText(r *rand.Rand, n int) string {
	words := make([]string, n)
	for i := range words {
		words[i] = fmt.Sprint([]string{"e", "e", "e", "é"}[r.IntN(4)], int(math.Pow(300, r.Float64())))
	}
	return strings.Join(words, " ")
}

func skewedView(t *testing.T, r *rand.Rand) *View { return skewedViewOf(t, r, 300, 3, 120) }

// skewedViewOf has a segment for each number of documents.
func skewedViewOf(t *testing.T, r *rand.Rand, sizes ...int) *View {
	v := &View{shared: &viewShared{}}
	for _, size := range sizes {
		docs := make([]SegmentDoc, size)
		for i := range docs {
			docs[i] = SegmentDoc{ID: fmt.Sprint(r.Uint64()), Version: 1, Attempt: "a"}
			if i%20 == 0 {
				docs[i].Name = skewedText(r, 1)
			}
			for range 10 {
				docs[i].Chunks = append(docs[i].Chunks, pipeline.Chunk{Text: skewedText(r, 4+r.IntN(8))})
			}
		}
		seg, err := BuildSegment(docs)
		if err != nil {
			t.Fatal(err)
		}
		v.segs = append(v.segs, segView{seg: seg})
	}
	v.layOut()
	return v
}

func TestC5_WordsThatAreSkippedChangeNoScoreAndNoHit(t *testing.T) {
	testsize.Large(t)
	r := rand.New(rand.NewPCG(1, 1))
	v, skipped := skewedView(t, r), 0
	byScore := func(a, b scoredChunk) int {
		return cmp.Or(cmp.Compare(b.score, a.score), v.compareChunks(a.chunk, b.chunk))
	}
	for i := range 150 {
		question, limit := skewedText(r, 1+r.IntN(6)), 1+r.IntN(12)
		terms := scopeOf(v).lookUp(analysis.AnalyzeQuery(question, nil))
		average := scopeOf(v).averageLength()
		all := scopeOf(v).scoreWords(terms, average)
		some := scopeOf(v).scoreWords(terms, average)
		if err := all.readAll(t.Context()); err != nil {
			t.Fatal(err)
		}
		allowed := make([]bitmap, len(v.segs))
		var want []scoredChunk
		for at, s := range v.segs {
			allowed[at] = newBitmap(s.seg.Chunks())
			for c := range uint32(s.seg.Chunks()) {
				if score := all.sums.scores[s.base+c]; r.IntN(1+i%3) == 0 && score > 0 {
					allowed[at].set(c)
					want = append(want, scoredChunk{score: score, chunk: s.base + c})
				}
			}
		}
		slices.SortFunc(want, byScore)
		got, err := some.best(t.Context(), allowed, limit)
		slices.SortFunc(got, byScore)
		if want = want[:min(limit, len(want))]; err != nil || !slices.Equal(got, want) {
			t.Fatalf("%q: %v, %v; want %v", question, got, err, want)
		}
		for c, score := range all.sums.scores {
			if got := some.score(uint32(c)); got != score {
				t.Fatalf("%q: chunk %d has %v, want %v", question, c, got, score)
			}
		}
		if some.postingsRead() < all.postingsRead() {
			skipped++
		}
	}
	if skipped < 20 {
		t.Errorf("only %d questions had a word skipped", skipped)
	}
}

func TestDenseTermsScoreLikeTheirPostingLists_C5(t *testing.T) {
	r := rand.New(rand.NewPCG(2, 1))
	v, dense := skewedViewOf(t, r, 3, minDenseChunks/10+12), 0
	for range 40 {
		words := analysis.AnalyzeQuery(skewedText(r, 1+r.IntN(6)), nil)
		terms, plain := scopeOf(v).lookUp(words), scopeOf(v).lookUp(words)
		for i := range plain {
			for j := range plain[i].lists {
				l, seg := &plain[i].lists[j], v.segs[plain[i].lists[j].seg].seg
				if l.dense != nil {
					l.dense, dense = nil, dense+1
				}
				doc := uint32(r.IntN(len(seg.docs)))
				if seg.countFromOpening(l, doc) != seg.countFromOpening(&terms[i].lists[j], doc) {
					t.Fatalf("%q: the counts of document %d differ", plain[i].Word, doc)
				}
			}
		}
		score := func(terms []wordTerm) *wordScores {
			w := scopeOf(v).scoreWords(terms, 7.3)
			if err := w.readAll(t.Context()); err != nil {
				t.Fatal(err)
			}
			return w
		}
		got, want, unread := score(terms).sums, score(plain).sums, scopeOf(v).scoreWords(terms, 7.3)
		if !slices.Equal(got.scores, want.scores) || !slices.Equal(got.maxima, want.maxima) {
			t.Fatalf("%v: the scores differ", words)
		}
		for c, score := range want.scores {
			if got := unread.score(uint32(c)); got != score {
				t.Fatalf("%v: chunk %d has %v, want %v", words, c, got, score)
			}
		}
	}
	if dense < 20 {
		t.Errorf("only %d terms were dense", dense)
	}
}

func TestAlternativesAddTheChunksThatLackTheWord_K3(t *testing.T) {
	r := rand.New(rand.NewPCG(4, 1))
	v := skewedView(t, r)
	frequencies := func(lists ...[]byte) map[int64]uint32 {
		sums := make(map[int64]uint32)
		for _, list := range lists {
			for p := readPostings(list); p.next(); {
				sums[p.chunk] += p.freq
			}
		}
		return sums
	}
	d := &v.segs[0].seg.terms
	for i := range 100 {
		terms := slices.Compact(slices.Sorted(strings.FieldsSeq(skewedText(r, 1+i%9))))
		word := scopeOf(v).lookUp(analysis.AnalyzeQuery(fmt.Sprint("e", 1+i%7), nil))[0]
		var own, others, added [][]byte
		for _, term := range terms {
			if at, ok := d.find(term); ok {
				others = append(others, d.list(at))
			}
		}
		compounds := alternative{words: []forms{formsOf(terms...)}, share: compoundShare}
		newExpander(scopeOf(v)).addAlternatives(&word, []alternative{compounds})
		for _, l := range word.lists {
			if l.seg == 0 && l.share == compoundShare {
				added = append(added, l.list)
			} else if l.seg == 0 {
				own = append(own, l.list)
			}
		}
		want := frequencies(others...)
		for chunk := range frequencies(own...) {
			delete(want, chunk)
		}
		if got := frequencies(added...); !maps.Equal(got, want) {
			t.Fatalf("%s with %v: got %v, want %v", word.Word, terms, got, want)
		}
	}
}

func TestC5_TheFirstOfASpreadAreThoseOfTheWhole(t *testing.T) {
	r := rand.New(rand.NewPCG(2, 1))
	v := vectorView(t, clustered(r, 60, 16, 3), 20)
	read := func(s scoredChunk) (string, uint32, float64) {
		return fmt.Sprint(s.chunk / 20), s.chunk, float64(s.score)
	}
	for n := 1; n < 60; n++ {
		var items []scoredChunk
		for i, c := range r.Perm(60) {
			items = append(items, scoredChunk{chunk: uint32(c), score: float32(20 - i/3)})
		}
		whole, first := slices.Clone(items), slices.Clone(items)
		diversify(&Result{view: v}, 0.5, len(whole), whole, read)
		diversify(&Result{view: v}, 0.5, n, first, read)
		if slices.Equal(whole, items) || !slices.Equal(first[:n], whole[:n]) {
			t.Fatalf("the first %d are %v, and the whole is %v", n, first[:n], whole)
		}
	}
}

func TestC5_TheGuideLeadsToThePlaceOfATerm(t *testing.T) {
	r := rand.New(rand.NewPCG(4, 1))
	some := func() string {
		return fmt.Sprint([]string{"", "a", "interna", "international", "~"}[r.IntN(5)], r.IntN(40))
	}
	var terms []string
	for range 150 {
		d := termDict{offsets: []uint32{0}}
		for _, term := range terms {
			d.blob = append(d.blob, term...)
			d.offsets = append(d.offsets, uint32(len(d.blob)))
		}
		d.buildSparseIndex()
		for range 100 {
			term := some()
			if want, _ := slices.BinarySearch(terms, term); d.search(term) != want {
				t.Fatalf("%q is at %d of %q, want %d", term, d.search(term), terms, want)
			}
		}
		terms = slices.Compact(slices.Sorted(slices.Values(append(terms, some()))))
	}
}

// With explain, no candidates are pruned.
func TestC5_PruningKeywordCandidatesChangesNoHit(t *testing.T) {
	r := rand.New(rand.NewPCG(4, 1))
	v, fewer := skewedView(t, r), 0
	for range 200 {
		q := Query{Text: skewedText(r, 1+r.IntN(4)), Mode: ModeKeyword, TopN: 1 + r.IntN(16), Diversity: 0.5}
		few, err := v.Search(t.Context(), q)
		q.Explain = true
		all, errAll := v.Search(t.Context(), q)
		if err != nil || errAll != nil || !slices.Equal(few.Hits, all.Hits) || few.LowConfidence != all.LowConfidence {
			t.Fatalf("%q: %v, %v; want %v, %v", q.Text, few.Hits, err, all.Hits, errAll)
		}
		if few.Candidates < all.Candidates {
			fewer++
		}
	}
	if fewer < 50 || fewer == 200 {
		t.Errorf("%d questions of 200 had fewer candidates", fewer)
	}
}

func TestC5_EachChunkIsFoundInItsDocument(t *testing.T) {
	r := rand.New(rand.NewPCG(6, 1))
	for range 200 {
		s, want := &Segment{docStart: []uint32{0}}, []uint32(nil)
		for doc := range uint32(1 + r.IntN(60)) {
			want = append(want, slices.Repeat([]uint32{doc}, []int{0, 0, 1, 3, 200}[r.IntN(5)])...)
			s.docs, s.docStart = append(s.docs, docMeta{}), append(s.docStart, uint32(len(want)))
		}
		s.lengths = make([]uint16, len(want))
		for chunk, doc := range want {
			if got := s.docOf(uint32(chunk)); got != doc {
				t.Fatalf("chunk %d of %v: document %d, want %d", chunk, s.docStart, got, doc)
			}
		}
	}
}

func TestC5_AChunkSetHasWhatWasAdded(t *testing.T) {
	r := rand.New(rand.NewPCG(7, 1))
	for most := range 130 {
		set, want := newChunkSet(most), map[uint32]bool{}
		for len(want) < most {
			chunk := uint32(r.IntN(2*most)) << (most % 20)
			if set.has(chunk) != want[chunk] || set.add(chunk) == want[chunk] {
				t.Fatalf("%d of %d: chunk %d is there: %v", len(want), most, chunk, want[chunk])
			}
			want[chunk] = true
		}
		if set.has(math.MaxInt32) {
			t.Fatalf("a full set of %d has what was not added", most)
		}
	}
}

func scopeOf(v *View) *scope { return &scope{Selection: Selection{view: v}, query: new(Query)} }
