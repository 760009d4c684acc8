package search

import (
	"bytes"
	"cmp"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"

	"granary.dev/granary/internal/fair"
	"granary.dev/granary/internal/search/analysis"
	"granary.dev/granary/internal/search/simd"
)

// randomPostings returns occurrences with gaps and frequencies of one to three bytes, and runs of their chunks.
func randomPostings(r *rand.Rand) (all []occurrence, some bitmap, chunks int) {
	sizes := []int{1, 1, 1, 1, 2, 3, 5, 64, 65, 130, 8193, 16_386}[:1+r.IntN(12)]
	for range 1 + r.IntN(200) {
		chunks += sizes[r.IntN(len(sizes))]
		all = append(all, occurrence{chunk: uint32(chunks - 1), freq: uint32(sizes[r.IntN(len(sizes))])})
	}

	some = newBitmap(chunks)
	for from, run := 0, 1+chunks/(1+r.IntN(40)); from < chunks; from += run {
		if r.IntN(2) == 0 {
			some.setRange(uint32(from), uint32(min(chunks, from+run)))
		}
	}
	return all, some, chunks
}

func TestAListIndexAgreesWithItsPostings_C5_INV17(t *testing.T) {
	r := rand.New(rand.NewPCG(23, 1))
	for range 300 {
		all, some, chunks := randomPostings(r)
		kept := slices.DeleteFunc(slices.Clone(all), func(o occurrence) bool { return !some.has(o.chunk) })
		seg := &Segment{lengths: make([]uint16, chunks), browse: new(browseIndex)}
		x := seg.newListIndex(appendPostings(nil, all))

		if got := sumOfGaps(readPostings(x.list).data); got != int64(chunks) {
			t.Fatalf("the gaps of %v add up to %d", all, got)
		}
		if got := x.members.countExcept(some); got != len(all)-len(kept) {
			t.Fatalf("%d postings are outside the set, want %d", got, len(all)-len(kept))
		}

		var first sparseBitmap
		n := x.members.firstExcept(some.without(chunks), 20, &first)
		if n != min(20, len(kept)) || n > 0 && first.countRange(0, 0, kept[n-1].chunk+1) != n {
			t.Fatalf("the first 20 of %v are %v", kept, first)
		}

		part := x.partIn(some)
		if !bytes.Equal(part.list, appendPostings(nil, kept)) {
			t.Fatalf("the part of %v is not %v", all, kept)
		}

		s := scorer{
			0,
			make([]float32, chunks),
			make([]uint32, len(some)),
			seg.lengths,
			simd.BM25{Weight: 1, Fixed: 1e6},
		}
		s.addAmong(&wordList{list: x.list, skips: x.skips}, some)
		for _, o := range all {
			if !some.has(o.chunk) {
				o.freq = 0
			}
			got := frequencyIn(part.list, part.skips, o.chunk)
			if got != o.freq || s.scores[o.chunk] != s.term.Score(float32(o.freq), 0) {
				t.Fatalf("%+v has the frequency %d and the score %v", o, got, s.scores[o.chunk])
			}
		}
	}
}

func TestTheHighestShareCoversEachChunk_C5(t *testing.T) {
	en, de := analysis.LanguageOf("en"), analysis.LanguageOf("de")
	for want, lists := range map[float32][]wordList{
		1:    {{share: 1, languages: en}, {share: 1, languages: de}, {share: 0.5, isDisjoint: true}},
		1.5:  {{share: 1, languages: en | de}, {share: 0.5, languages: de}},
		1.25: {{share: 1, languages: en}, {share: 0.25}},
		0.75: {{share: 0.25}, {share: 0.75, isDisjoint: true}},
	} {
		if got := highestShare(lists); got != want {
			t.Errorf("%+v: %v, want %v", lists, got, want)
		}
	}
}

func TestSeveralCoresFindTheSameChunks_N8(t *testing.T) {
	turn, err := fair.New(fair.Config{Slots: 4}).Take(t.Context(), "acme")
	if err != nil {
		t.Fatal(err)
	}
	defer turn.End()

	r := rand.New(rand.NewPCG(23, 2))
	v := skewedViewOf(t, r, 6, 40)
	search := func(text string, turn *fair.Turn) []scoredChunk {
		sc, _ := v.newScope(t.Context(), &Query{Text: text})
		sc.turn = turn
		expanded, _ := newExpander(sc).expandQuery(t.Context())
		best, _ := sc.scoreWords(expanded.terms, sc.averageLength()).best(t.Context(), sc.allowed, 5)

		// The chunks come in the order in which their windows have finished. A later stage ranks them.
		slices.SortFunc(best, func(a, b scoredChunk) int { return cmp.Compare(a.chunk, b.chunk) })
		return best
	}

	for range 100 {
		text := skewedText(r, 3+r.IntN(4))
		if got, want := search(text, turn), search(text, nil); len(want) == 0 || !reflect.DeepEqual(got, want) {
			t.Fatalf("%q: %v, want %v", text, got, want)
		}
	}
}

func TestAFullCacheKeepsTheEntriesInUse_N2(t *testing.T) {
	const maxBytes = 100 * cacheEntryBytes

	var c boundedCache[int, int]
	for key := range 1000 {
		c.put(key, key, 0, maxBytes)
		if _, ok := c.get(0); !ok || c.size() > maxBytes {
			t.Fatalf("after %d entries, it has %d bytes, and the first one: %v", key, c.size(), ok)
		}
	}
}
