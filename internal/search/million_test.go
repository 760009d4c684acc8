package search

import (
	"fmt"
	"math"
	"math/rand/v2"
	"testing"

	"granary.dev/granary/internal/search/analysis"
)

// MillionWords makes the lists that some words have by Zipf's law in a million chunks of about 110
// words, without any text. It returns a search for the 100 best chunks by five of them, and by one that most
// chunks have, like an article of a language whose stop words are not dropped.
func MillionWords(b *testing.B) func(question int, skipping bool) {
	const segments, chunks, words = 8, 125_000, 200
	r := rand.New(rand.NewPCG(1, 1))
	v := &View{shared: &viewShared{}}
	for i := range segments {
		s := &Segment{
			docs:     []docMeta{{id: fmt.Sprint(i), docTraits: new(docTraits)}},
			docStart: []uint32{0, chunks},
			names:    newNameIndex(nil),
			browse:   new(browseIndex),
			total:    110 * chunks,
		}
		for range chunks {
			s.lengths = append(s.lengths, uint16(70+r.IntN(81)))
		}
		d := &s.terms
		d.offsets, d.starts = []uint32{0}, []uint32{0}
		for word := range words {
			rank := 30 * math.Pow(3000, float64(word)/words) // those before are stop words
			if word == 0 {
				rank = 8
			}
			var having []uint32
			for c := r.IntN(int(rank)); c < chunks; c += 1 + int(r.ExpFloat64()*rank/9) {
				having = append(having, uint32(c))
			}
			list := beginPostings(d.postings, len(having))
			for _, c := range having {
				list.add(c, 1+uint32(r.ExpFloat64()*0.7))
			}
			d.blob, d.postings = fmt.Appendf(d.blob, "%03d", word), list.out
			d.offsets, d.starts = append(d.offsets, uint32(len(d.blob))), append(d.starts, uint32(len(d.postings)))
		}
		d.buildSparseIndex()
		v.segs = append(v.segs, segView{seg: s})
	}
	v.layOut()
	return func(question int, skipping bool) {
		r, text := rand.New(rand.NewPCG(uint64(question%100), 2)), "000 "
		for range 5 {
			text += fmt.Sprintf("%03d ", r.IntN(words))
		}
		w := scopeOf(v).scoreWords(
			scopeOf(v).lookUp(analysis.AnalyzeQuery(text, nil)),
			scopeOf(v).averageLength(),
		)
		defer w.sums.release()
		if !skipping {
			w.readAll(b.Context())
		}
		if best, err := w.best(b.Context(), make([]bitmap, segments), 100); err != nil || len(best) != 100 {
			b.Fatal(len(best), err)
		}
	}
}
