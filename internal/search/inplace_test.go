package search_test

import (
	"bytes"
	"context"
	"encoding/gob"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/search"
	"granary.dev/granary/internal/search/searchtest"
	"granary.dev/granary/internal/testkit/testsize"
)

// mixedCorpus has documents in two languages, with enough words for many blocks of terms in each shard.
type mixedCorpus struct {
	*searchtest.Corpus
	docs    []search.SegmentDoc
	queries []string
}

func newMixedCorpus(seed int) *mixedCorpus {
	c := &mixedCorpus{Corpus: searchtest.NewCorpus(24)}

	for _, seed := range []int{2 * seed, 2*seed + 1} {
		docs, queries := trickyCatalog(seed)
		for i, d := range docs[:150] {
			d.ID = fmt.Sprint(d.Language, i)
			d.Chunks = append(d.Chunks, pipeline.Chunk{Ordinal: 1, Text: c.Text(40), Headings: []string{c.Text(2)}})
			for range d.Chunks {
				d.Embeddings = append(d.Embeddings, pipeline.Embedding{Vectors: [][]float32{c.Vector()}})
			}
			c.docs = append(c.docs, d)
		}
		c.queries = append(c.queries, queries[:8]...)
	}
	random := rand.New(rand.NewPCG(uint64(seed), 9))
	random.Shuffle(len(c.docs), func(i, j int) { c.docs[i], c.docs[j] = c.docs[j], c.docs[i] })

	c.queries = append(c.queries,
		c.Question(), c.docs[0].Chunks[1].Headings[0], `"help desk"`, "maschine antrag",
		"batteires", "xattery", "kafeemaschine", "qqqqqqqqqq", // typos, and a word that nothing resembles
	)
	return c
}

// outcome describes all that a view answers to a text. Errors are part of it.
func (c *mixedCorpus) outcome(ctx context.Context, v *search.View, text string, vector []float32) string {
	var out strings.Builder
	describe := func(r search.Result, err error) {
		for _, h := range r.Hits {
			fmt.Fprintf(&out, "%s/%d %.5f, ", h.DocumentID, h.Ordinal, h.Score)
		}
		fmt.Fprintln(&out, err)
	}

	for _, asYouType := range []bool{false, true} {
		q := search.Query{Text: text, AsYouType: asYouType, Vectors: []pipeline.QueryVector{{Vector: vector}}}
		if asYouType {
			q.Text = text[:len(text)-1]
		}
		q.Uncorrected = q.Text
		q.Texts = func(_ context.Context, hits []search.Hit) (texts []string, _ error) {
			for _, h := range hits {
				d := c.docs[slices.IndexFunc(c.docs, func(d search.SegmentDoc) bool { return d.ID == h.DocumentID })]
				texts = append(texts, d.Chunks[h.Ordinal].Text)
			}
			return texts, nil
		}

		spellings, _, err := v.CheckSpelling(ctx, q)
		q.Corrections = search.Correct(q.Text, spellings)
		q.Text = q.Corrections.FixSlips(q.Text)
		fmt.Fprintln(&out, q.Text, err)

		describe(v.Search(ctx, q))
		q.Mode = search.ModeKeyword
		describe(v.SearchPage(ctx, q, search.PageQuery{Limit: 10}))
	}

	fmt.Fprintln(&out, suggested(v, text, nil))
	return out.String()
}

func ampleMemory(t *testing.T) *search.Memory {
	return search.NewMemory(1<<30, t.TempDir(), slog.New(slog.DiscardHandler))
}

// residentIndex has the segments that [storeShards] stores.
func residentIndex(t *testing.T, docs []search.SegmentDoc, size int) *search.Index {
	var b search.Batch
	for part := range slices.Chunk(docs, size) {
		b.Append = append(b.Append, segment(t, part...))
	}
	return unmergedIndex(t, b)
}

func TestAnIndexInPlaceAnswersAsOneInMemory_D5(t *testing.T) {
	for seed := range testsize.Of(20, 1) {
		c := newMixedCorpus(seed)
		st := storeShards(t, c.docs, 100)
		resident := residentIndex(t, c.docs, 100)

		indexes := map[string]*search.Index{"without a cache": st.open(nil), "cached": st.open(ampleMemory(t))}
		for name, x := range indexes {
			for _, restrict := range []func(*search.View) *search.View{
				func(v *search.View) *search.View { return v },
				func(v *search.View) *search.View { return hiding(v, c.docs[0].ID) },
			} {
				for _, text := range c.queries {
					vector := c.Vector()
					v, r := forRequest(t, restrict(x.View()))
					got := c.outcome(t.Context(), v, text, vector)
					want := c.outcome(t.Context(), restrict(resident.View()), text, vector)
					if got != want || r.Err() != nil {
						t.Fatalf("seed %d, %s: %q gives\n%s%v\nwant\n%s", seed, name, text, got, r.Err(), want)
					}
				}
			}
		}
	}
}

func TestAFailedReadIsReportedAndSpoilsNoOtherSearch_D5(t *testing.T) {
	c := newMixedCorpus(0)
	st := storeShards(t, c.docs, 100)
	resident := residentIndex(t, c.docs, 100).View()

	for _, text := range c.queries[len(c.queries)-testsize.Of(len(c.queries), 7):] {
		vector := c.Vector()
		want := c.outcome(t.Context(), resident, text, vector)

		for k := 1; ; k++ {
			x := st.open(ampleMemory(t))
			st.reads, st.failingRead = 0, k

			v, r := forRequest(t, x.View())
			c.outcome(t.Context(), v, text, vector)
			hasFailed := st.reads >= k
			if hasFailed != errors.Is(r.Err(), errOutage) || search.NeedsReopen(r.Err()) {
				t.Fatalf("%q: read %d of %d fails, and the reader reports %v", text, k, st.reads, r.Err())
			}

			st.failingRead = 0
			v, r = forRequest(t, x.View())
			if got := c.outcome(t.Context(), v, text, vector); got != want || r.Err() != nil {
				t.Fatalf("%q gives, after read %d has failed,\n%s%v\nwant\n%s", text, k, got, r.Err(), want)
			}

			if x.Close(); !hasFailed {
				break
			}
		}
	}
}

// topicalDocuments have too many vectors to compare all.
func topicalDocuments(c *searchtest.Corpus, n int) (docs []search.SegmentDoc) {
	for i := range n {
		d := doc(fmt.Sprint("doc", i), 1)
		for ordinal := range 10 {
			d.Chunks = append(d.Chunks, pipeline.Chunk{Ordinal: ordinal, Text: c.Text(3)})
			d.Embeddings = append(d.Embeddings, pipeline.Embedding{Vectors: [][]float32{c.Vector()}})
		}
		docs = append(docs, d)
	}
	return docs
}

func TestStoredCodesFindWhatTheScanFinds_N8(t *testing.T) {
	testsize.Large(t)
	c := searchtest.NewCorpus(101)
	docs := topicalDocuments(c, 3000)
	st := storeShards(t, docs, 750)
	exact := residentIndex(t, docs, 750).View()
	search.DropCodes(exact)

	var questions [][]float32
	for range 40 {
		questions = append(questions, c.Vector())
	}
	x := st.open(nil)
	v, r := forRequest(t, x.View())
	got := answersTo(t, v, questions, "")
	if recall := got.recall(answersTo(t, exact, questions, "")); !(recall >= 0.95) || r.Err() != nil {
		t.Errorf("recall@10 %.3f, %v", recall, r.Err())
	}

	q := nearestTo(t, questions[0], "")
	for k := 1; ; k++ {
		st.reads, st.bytesRead, st.failingRead = 0, 0, k
		v, r := forRequest(t, x.View())
		result, err := v.Search(t.Context(), q)
		if st.reads >= k {
			if !errors.Is(r.Err(), errOutage) {
				t.Fatalf("read %d fails, and the reader reports %v", k, r.Err())
			}
			continue
		}

		// The heads, the clusters and the candidates each take a few batches, however many shards there are.
		_, stored := st.contents()
		if err != nil || result.Plan.Codes == 0 || st.reads > 10 || st.bytesRead > stored/2 {
			t.Errorf("%d reads of %d of %d bytes, %+v, %v", st.reads, st.bytesRead, stored, result.Plan, err)
		}
		return
	}
}

func TestErasedBlocksEqualThoseThatNeverHadTheDocument_I3_P17(t *testing.T) {
	// All vectors fit one page and one group, so that both shards cut them in the same places.
	docs := topicalDocuments(searchtest.NewCorpus(64), 60)
	for i := range docs {
		docs[i].Language = "de"
		docs[i].Chunks[0].Headings = []string{fmt.Sprint("Abschnitt ", i)}
	}
	docs[7].Chunks[0] = pipeline.Chunk{Text: "Aaageheimantrag", Headings: []string{"Aaageheimnis"}}

	st := storeShards(t, docs, len(docs))
	if v, _ := forRequest(t, st.open(nil).View()); !search.HasCodes(v) {
		t.Fatal("the shard has no codes that could keep a trace")
	}
	st.erase(docs[7].ID)

	got, _ := st.contents()
	want, _ := storeShards(t, slices.Delete(docs, 7, 8), len(docs)).contents()
	if !slices.Equal(got, want) {
		t.Errorf("the %d blocks differ from the %d of a shard without the document", len(got), len(want))
	}
	for _, root := range st.roots {
		if bytes.Contains(root, []byte("aaageheim")) {
			t.Error("the root has a word of the document")
		}
	}
}

func TestAnIndexFollowsAnErasureThatItWasNotToldOf_N9(t *testing.T) {
	c := newMixedCorpus(0)
	st, memory := storeShards(t, c.docs, 100), ampleMemory(t)
	x := st.open(memory)
	gone, kept := c.docs[0], c.docs[1]

	v, _ := forRequest(t, x.View())
	find(t, v, words(gone.Chunks[1].Text))
	apply(t, x, search.Batch{Remove: []string{gone.ID}})
	st.erase(gone.ID)

	q := nearestTo(t, kept.Embeddings[1].Vectors[0], "")
	v, r := forRequest(t, x.View())
	if _, _ = v.Search(t.Context(), q); !search.NeedsReopen(r.Err()) {
		t.Fatalf("a search of the replaced shard gives %v", r.Err())
	}

	cached := memory.Blocks().Bytes()
	st.check(x.ReopenShards(t.Context()))
	if now := memory.Blocks().Bytes(); now >= cached {
		t.Errorf("the cache keeps the blocks of the old shard: %d of %d bytes", now, cached)
	}

	v, r = forRequest(t, x.View())
	if hits := find(t, v, q).Hits; r.Err() != nil || hits[0].DocumentID != kept.ID || v.Stats().DeadChunks > 0 {
		t.Errorf("found %v, %+v, %v", ids(hits), v.Stats(), r.Err())
	}
}

func TestAShardThatLacksABlockMakesItsIndexUnreadable_D5(t *testing.T) {
	c := newMixedCorpus(0)
	st := storeShards(t, c.docs, len(c.docs))
	x := st.open(nil)
	clear(st.blocks)

	v, r := forRequest(t, x.View())
	if _, _ = v.Search(t.Context(), words("teapot")); !search.NeedsReopen(r.Err()) {
		t.Fatalf("the search gives %v", r.Err())
	}

	st.check(x.ReopenShards(t.Context()))
	if v := x.View(); v.Err() == nil || len(v.LostShards()) != 1 {
		t.Errorf("lost %v, %v", v.LostShards(), v.Err())
	}
}

func countSearches(x *search.Index, n int) {
	for range n {
		x.CountSearch()
	}
	search.WaitForMerges(x)
}

func TestABusyIndexIsLoadedIfItFits_N8(t *testing.T) {
	c := newMixedCorpus(0)
	st, memory := storeShards(t, c.docs, 100), ampleMemory(t)
	x := st.open(memory)
	unloaded := x.View().Stats()

	if countSearches(x, 2); x.View().Stats().InPlace != unloaded.Chunks {
		t.Fatal("two searches have loaded the index")
	}

	// A load that fails is tried again.
	st.reads, st.failingRead = 0, 2
	if countSearches(x, 6); x.View().Stats() != unloaded {
		t.Fatalf("after a failed load: %+v, want %+v", x.View().Stats(), unloaded)
	}
	countSearches(x, 8)
	if !bytes.Equal(snapshot(t, x), snapshotOfSegment(t, segment(t, c.docs...))) || memory.Blocks().Bytes() > 0 {
		t.Errorf("the loaded index differs, or %d bytes are cached", memory.Blocks().Bytes())
	}

	tight := st.open(search.NewMemory(unloaded.Bytes*5/4, t.TempDir(), slog.New(slog.DiscardHandler)))
	if countSearches(tight, 20); tight.View().Stats().InPlace != unloaded.Chunks {
		t.Errorf("an index that does not fit is loaded: %+v", tight.View().Stats())
	}
}

func TestALoadedIndexIsUnloadedIfMemoryIsShort_N8(t *testing.T) {
	c := newMixedCorpus(0)
	loaded := residentIndex(t, c.docs, 100).View()

	// What is left of documents that have moved would count twice in the frequencies of their words.
	for _, saved := range []int{len(c.docs), len(c.docs) / 4} {
		st := storeShards(t, c.docs[:saved], 100)
		memory := search.NewMemory(loaded.Stats().Bytes*3/4, t.TempDir(), slog.New(slog.DiscardHandler))
		search.FreeAnySize(memory)
		st.cache = memory.Blocks()

		x := search.New(search.Options{Shards: st, Memory: memory})
		apply(t, x, search.Batch{Add: []*search.Segment{segment(t, c.docs...)}})
		st.check(x.NoteSavedShards(t.Context()))

		ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
		var running sync.WaitGroup
		running.Go(func() { memory.Run(ctx, func(context.Context) {}) })

		isUnloaded := func(s search.Stats) bool { return s.InPlace == 2*saved && s.DeadChunks == 0 }
		for ctx.Err() == nil && !isUnloaded(x.View().Stats()) {
			time.Sleep(time.Millisecond)
		}

		vector := c.Vector()
		v, r := forRequest(t, x.View())
		got := c.outcome(t.Context(), v, c.queries[0], vector)
		want := c.outcome(t.Context(), loaded, c.queries[0], vector)
		if got != want || r.Err() != nil || !isUnloaded(v.Stats()) {
			t.Errorf("%+v gives\n%s%v\nwant\n%s", v.Stats(), got, r.Err(), want)
		}

		x.Close()
		cancel()
		running.Wait()
	}
}

func TestADamagedRootIsRejected(t *testing.T) {
	st := storeShards(t, holidayDocuments(), 2)
	_, infos := st.shards()
	root := st.roots[infos[0]]

	for i := range root {
		st.roots[infos[0]] = root[:i:i]
		if _, err := st.OpenShard(t.Context(), infos[0]); !errors.Is(err, search.ErrCorrupt) {
			t.Fatalf("a root of %d bytes gives %v", i, err)
		}

		// The store detects changed bytes. Whatever passes it must not crash the reader.
		for _, change := range []byte{1, 2} {
			st.roots[infos[0]] = flip(root, i, change)
			_, _ = st.OpenShard(t.Context(), infos[0])
		}
	}
}

// The file has holidayDocuments, and one with a heading. If this test fails, stored roots need another mark.
func TestAShardOfFormat9StaysReadable_N5(t *testing.T) {
	st := &blockStore{t: t}
	file, err := os.ReadFile("testdata/shard-9.gob")
	st.check(err)

	decoder := gob.NewDecoder(bytes.NewReader(file))
	st.check(errors.Join(decoder.Decode(&st.roots), decoder.Decode(&st.blocks)))
	v, r := forRequest(t, st.open(nil).View())

	q := words("Antrag")
	q.Filter = parsedFilter(t, `metadata.team = "de"`)
	if hits := find(t, v, q).Hits; len(hits) != 1 || hits[0].DocumentID != "de" {
		t.Errorf("the word finds %v", ids(hits))
	}
	if got := suggested(v, "carry", nil); got != "Carrying over@outlined#1" {
		t.Errorf("suggested %q", got)
	}

	result := find(t, v, nearestTo(t, []float32{1, 1}, ""))
	if result.Hits[0].DocumentID != "de" || r.Err() != nil {
		t.Errorf("the vector finds %v, %v", ids(result.Hits), r.Err())
	}
}
