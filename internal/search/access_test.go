package search_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/settings"
	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/search"
	"granary.dev/granary/internal/search/searchtest"
)

// restrictedCorpus has documents of one chunk. Each has one of 1,000 rules, at random.
type restrictedCorpus struct {
	*searchtest.Corpus
	docs  []search.SegmentDoc
	rules map[string]*kb.AccessRule // by document
}

const corpusRules = 1000

func newRestrictedCorpus(tb testing.TB, documents, dims int) *restrictedCorpus {
	c := &restrictedCorpus{Corpus: searchtest.NewCorpus(dims), rules: make(map[string]*kb.AccessRule)}
	rules := make([]*kb.AccessRule, corpusRules)
	for i := range rules {
		var err error
		rules[i], err = kb.NewAccessRule(
			"rule",
			"",
			[][]string{{"group:g" + strconv.Itoa(i), "group:admins"}},
			[]string{"user:u42"},
		)
		if err != nil {
			tb.Fatal(err)
		}
	}
	for i, at := range rand.New(rand.NewPCG(31, 31)).Perm(documents) {
		d := search.SegmentDoc{ID: fmt.Sprintf("doc%07d", i), Version: 1, Chunks: []pipeline.Chunk{{Text: c.Text(80)}},
			Embeddings: []pipeline.Embedding{{Vectors: [][]float32{c.Vector()}}}}
		c.docs, c.rules[d.ID] = append(c.docs, d), rules[at%corpusRules]
	}
	return c
}

// reader returns a caller with 1,000 groups, who passes so many of the rules.
func (c *restrictedCorpus) reader(passes int) search.Reader {
	principals := []string{"user:u17"}
	for i := range corpusRules {
		principals = append(principals, "group:g"+strconv.Itoa(i+countIf(i >= passes)*corpusRules))
	}
	r := kb.NewReader(principals)
	return search.Reader{Key: r.CacheKey(), Allows: r.Passes, RuleOf: func(id string) (*kb.AccessRule, bool) {
		rule, known := c.rules[id]
		return rule, known
	}}
}

func countIf(condition bool) int {
	if condition {
		return 1
	}
	return 0
}

// index builds an index of the documents that a reader sees, or of all if it is nil.
func (c *restrictedCorpus) index(tb testing.TB, r *search.Reader, compact bool) *search.Index {
	x := search.New(search.Options{})
	tb.Cleanup(x.Close)
	docs := slices.DeleteFunc(slices.Clone(c.docs), func(d search.SegmentDoc) bool {
		return r != nil && !r.Allows(c.rules[d.ID])
	})
	for part := range slices.Chunk(docs, 2000) {
		segment, err := search.BuildSegment(part)
		if err == nil {
			err = x.Apply(search.Batch{Add: []*search.Segment{segment}})
		}
		if err != nil {
			tb.Fatal(err)
		}
	}
	if compact {
		if err := x.Compact(tb.Context()); err != nil {
			tb.Fatal(err)
		}
	}
	return x
}

func (c *restrictedCorpus) query(mode search.Mode) search.Query {
	return search.Query{Mode: mode, Text: c.Question(), Vectors: []pipeline.QueryVector{{Vector: c.Vector()}}}
}

func rankingOf(tb testing.TB, v *search.View, q search.Query) (ranking []string) {
	res, err := v.Search(tb.Context(), q)
	if err != nil {
		tb.Fatal(err)
	}
	for _, h := range res.Hits {
		ranking = append(ranking, fmt.Sprintf("%s %.5f", h.DocumentID, h.Score))
	}
	return ranking
}

func TestARestrictedViewRanksLikeAnIndexOfTheVisibleDocuments_M1(t *testing.T) {
	c := newRestrictedCorpus(t, 2500, 16)
	whole, cache := c.index(t, nil, false), new(search.AccessCache)
	for _, passes := range []int{0, 30, 400} {
		r := c.reader(passes)
		alone := c.index(t, &r, false).View()
		for i := range 30 {
			q := c.query(search.Mode(1 + i%3))
			q.Text += " " + c.Text(i) // frequent words, whose lists are cached
			synonyms, _ := settings.ParseSynonyms(strings.Fields(q.Text)[1] + ", " + strings.Trim(c.Text(1), ". "))
			q.Synonyms = search.NewSynonyms(synonyms)
			got, want := rankingOf(t, whole.View().Restrict(cache, r), q), rankingOf(t, alone, q)
			if !slices.Equal(got, want) {
				t.Fatalf("%d rules passed, query %d:\ngot  %v\nwant %v", passes, i, got, want)
			}
		}
	}
}

func TestAViewWithoutDeletedDocumentsRanksLikeAnIndexThatNeverHadThem_A11(t *testing.T) {
	c := newRestrictedCorpus(t, 2500, 16)
	r := c.reader(950)
	x, alone := c.index(t, nil, true), c.index(t, &r, false).View()
	before := x.View()

	var deleted []string
	for _, d := range c.docs {
		if !r.Allows(c.rules[d.ID]) {
			deleted = append(deleted, d.ID)
		}
	}
	if err := x.Apply(search.Batch{Remove: deleted}); err != nil || x.View().Stats().DeadChunks == 0 {
		t.Fatalf("%+v, %v", x.View().Stats(), err)
	}

	for i := range 30 {
		q := c.query(search.Mode(1 + i%3))
		q.Text += " " + c.Text(i)
		synonyms, _ := settings.ParseSynonyms(strings.Fields(q.Text)[1] + ", " + strings.Trim(c.Text(1), ". "))
		q.Synonyms = search.NewSynonyms(synonyms)

		rankingOf(t, before, q) // caches lists that have the deleted documents
		if got, want := rankingOf(t, x.View().WithoutDeleted(), q), rankingOf(t, alone, q); !slices.Equal(got, want) {
			t.Fatalf("query %d:\ngot  %v\nwant %v", i, got, want)
		}
	}
}

func TestANarrowReaderGetsTheCorrectionsOfItsOwnDocuments_M1(t *testing.T) {
	c := newRestrictedCorpus(t, 1000, 16)
	whole, cache, r := c.index(t, nil, false).View(), new(search.AccessCache), c.reader(50)
	alone, corrected := c.index(t, &r, false).View(), 0
	for range 200 { // the mask learns its terms on the way
		q := search.Query{Text: strings.ReplaceAll(c.Text(4), "e", "a")}
		got, want := correct(t, whole.Restrict(cache, r), q), correct(t, alone, q)
		if !slices.Equal(got.Corrections, want.Corrections) {
			t.Fatalf("%q: got %v, want %v", q.Text, got.Corrections, want.Corrections)
		}
		corrected += len(got.Corrections)
	}
	if corrected < 20 {
		t.Errorf("only %d corrections were compared", corrected)
	}
}

func TestMasksFollowDeletionsAndDocumentsThatBecomeKnown_M1(t *testing.T) {
	c := newRestrictedCorpus(t, 10, 16)
	x, cache, r := c.index(t, nil, false), new(search.AccessCache), c.reader(corpusRules)
	expect := func(want int) {
		t.Helper()
		if got := x.View().Restrict(cache, r).Stats().Documents; got != want {
			t.Fatalf("%d documents are visible, want %d", got, want)
		}
	}
	id := c.docs[0].ID
	rule := c.rules[id]
	delete(c.rules, id)
	expect(9)
	c.rules[id] = rule
	expect(10)
	if err := x.Apply(search.Batch{Revision: 1, Remove: []string{id}}); err != nil {
		t.Fatal(err)
	}
	expect(9)
}

// BenchmarkP13_Restricted compares searches of a caller with 1,000 groups with unrestricted ones, in turns, over
// 100,000 documents. Every query is new. "ratio" is of CPU time. "first-ratio" is that of a caller's first search,
// which builds its mask.
func BenchmarkP13_Restricted(b *testing.B) {
	c := newRestrictedCorpus(b, 100_000, 384)
	whole, cache := c.index(b, nil, true).View(), new(search.AccessCache)
	for _, passes := range []int{1, 10, 200, 900} {
		r := c.reader(passes)
		whole.Restrict(cache, r)
		for _, mode := range []struct {
			name string
			mode search.Mode
		}{{"hybrid", search.ModeHybrid}, {"vector", search.ModeVector}, {"keyword", search.ModeKeyword}} {
			b.Run(fmt.Sprintf("visible=%g%%/%s", float64(passes)/10, mode.name), func(b *testing.B) {
				c.compareCost(b, whole, cache, r, mode.mode)
			})
		}
	}
}

func (c *restrictedCorpus) compareCost(
	b *testing.B,
	whole *search.View,
	cache *search.AccessCache,
	r search.Reader,
	mode search.Mode,
) {
	const round, firstSearches = 50, 5
	var open, restricted, first float64
	cost := func(n int, view func() *search.View) float64 {
		queries := make([]search.Query, n)
		for i := range queries {
			queries[i] = c.query(mode)
		}
		start := searchtest.CPUTime()
		for _, q := range queries {
			if _, err := view().Search(b.Context(), q); err != nil {
				b.Fatal(err)
			}
		}
		return float64(searchtest.CPUTime()-start) / float64(n)
	}
	newcomer := r
	for b.Loop() {
		open += cost(round, func() *search.View { return whole })
		restricted += cost(round, func() *search.View { return whole.Restrict(cache, r) })
		first += cost(firstSearches, func() *search.View {
			newcomer.Key = strconv.FormatUint(c.Random.Uint64(), 36)
			return whole.Restrict(cache, newcomer)
		})
	}
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(open/float64(b.N)/1000, "open-cpu-µs")
	b.ReportMetric(restricted/open, "ratio")
	b.ReportMetric(first/open, "first-ratio")
}
