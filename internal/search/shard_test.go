package search_test

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/search"
	"granary.dev/granary/internal/search/filter"
	"granary.dev/granary/internal/testkit/testsize"
)

// storedShard is the head and the pages of a shard.
type storedShard struct {
	head  []byte
	pages [][]byte
}

// unmergedIndex returns an index that keeps its segments as they are added.
func unmergedIndex(t *testing.T, b search.Batch) *search.Index {
	x := search.New(search.Options{})
	t.Cleanup(x.Close)
	x.DeferMerges(time.Hour)
	apply(t, x, b)
	return x
}

// cutShard stores some documents of an index that has all, in several segments.
func cutShard(t *testing.T, all, some []search.SegmentDoc, pageBytes int) storedShard {
	var b search.Batch
	for docs := range slices.Chunk(all, 17) {
		b.Append = append(b.Append, segment(t, docs...))
	}

	var wanted []search.ShardDocument
	for _, d := range some {
		wanted = append(wanted, search.ShardDocument{ID: d.ID, Attempt: d.Attempt, Model: "model of " + d.ID})
	}
	s, err := unmergedIndex(t, b).View().CutShard(wanted, pageBytes)
	if err != nil {
		t.Fatal(err)
	}

	stored := storedShard{head: s.EncodeHead()}
	for page := range s.Pages() {
		stored.pages = append(stored.pages, s.EncodePage(page))
	}
	return stored
}

func (stored storedShard) read() (*search.Shard, error) {
	s, err := search.ReadShardHead(bytes.NewReader(stored.head))
	for page := 0; page < len(stored.pages) && err == nil && page < s.Pages(); page++ {
		err = s.ReadPage(page, bytes.NewReader(stored.pages[page]))
	}
	return s, err
}

// erase reads and replaces only what an erasure does.
func (stored *storedShard) erase(t *testing.T, ids ...string) {
	s, err := search.ReadShardHead(bytes.NewReader(stored.head))
	if err != nil {
		t.Fatal(err)
	}

	pages, _ := s.PagesOf(ids)
	for _, page := range pages {
		if err := s.ReadPage(page, bytes.NewReader(stored.pages[page])); err != nil {
			t.Fatal(err)
		}
	}

	rest := s.Without(ids)
	stored.head = rest.EncodeHead()
	for _, page := range pages {
		stored.pages[page] = rest.EncodePage(page)
	}
}

func variedDocuments(r *rand.Rand, n int) (docs []search.SegmentDoc) {
	for i := range n {
		docs = append(docs, variedDocument(r, i))
	}
	return docs
}

func TestAShardLoadsAsTheSegmentOfItsCurrentDocuments_N5_I3(t *testing.T) {
	for seed := range uint64(testsize.Of(100, 5)) {
		r := rand.New(rand.NewPCG(seed, 0))
		all := variedDocuments(r, 60)
		cut := slices.Clone(all[5:55])
		cut[9].Attempt = "not in the index"
		stored := cutShard(t, all, cut, 1000)

		var kept []search.SegmentDoc
		for _, d := range slices.Delete(cut, 9, 10) {
			if r.IntN(6) == 0 {
				stored.erase(t, d.ID)
			} else {
				kept = append(kept, d)
			}
		}

		s, err := stored.read()
		if err != nil || s.Pages() < 5 {
			t.Fatalf("seed %d: %d pages, %v", seed, len(stored.pages), err)
		}
		var wanted []search.SegmentDoc
		for i, got := range s.Documents {
			d := kept[i]
			if got.ID != d.ID || got.Model != "model of "+d.ID {
				t.Fatalf("seed %d: document %d is %v, want %s", seed, i, got, d.ID)
			}

			switch r.IntN(6) {
			case 0:
				s.Drop(i)
				continue
			case 1:
				d.Name = "Renamed Häuser"
				s.Describe(i, search.Description{Version: d.Version, Name: d.Name, Metadata: d.Metadata})
			}
			wanted = append(wanted, d)
		}

		x := unmergedIndex(t, search.Batch{Shards: []*search.Shard{s}})
		var got bytes.Buffer
		err = x.Purge(t.Context())
		if err == nil {
			_, err = x.View().WriteTo(&got)
		}
		if err != nil || !bytes.Equal(got.Bytes(), snapshotOfSegment(t, segment(t, wanted...))) {
			t.Fatalf("seed %d: the segments differ, or %v", seed, err)
		}
	}
}

func TestAnErasedShardEqualsOneThatNeverHadTheDocument_I3(t *testing.T) {
	const onePage = 1 << 30
	docs := variedDocuments(rand.New(rand.NewPCG(1, 0)), 20)
	stored := cutShard(t, docs, docs, onePage)

	for _, at := range []int{19, 7, 0} {
		id := docs[at].ID
		docs = slices.Delete(docs, at, at+1)
		want := cutShard(t, docs, docs, onePage)

		for range 2 { // an erasure may be repeated
			if stored.erase(
				t,
				id,
			); !bytes.Equal(stored.head, want.head) ||
				!bytes.Equal(stored.pages[0], want.pages[0]) {
				t.Fatalf("the shard keeps a trace of %s", id)
			}
		}
	}

	for _, d := range docs {
		stored.erase(t, d.ID)
	}
	if _, err := stored.read(); err != nil || len(stored.pages[0]) > 0 || len(stored.head) > 64 {
		t.Errorf("the empty shard has %d and %d bytes, %v", len(stored.head), len(stored.pages[0]), err)
	}
}

func holidayDocuments() []search.SegmentDoc {
	docs := []search.SegmentDoc{doc("en", 1, "the holiday"), doc("de", 2, "Der Urlaubsantrag")}
	for i := range docs {
		docs[i].Language = docs[i].ID
		docs[i].Metadata = map[string]string{"team": docs[i].ID}
		docs[i].Embeddings = []pipeline.Embedding{{Vectors: [][]float32{{float32(i), 1}}}}
	}
	return docs
}

func TestADamagedShardIsRejected(t *testing.T) {
	docs := holidayDocuments()
	stored := cutShard(t, docs, docs, 1)

	for i := range stored.head {
		if _, err := (storedShard{head: stored.head[:i]}).read(); !errors.Is(err, search.ErrCorrupt) {
			t.Fatalf("a head of %d bytes gives %v", i, err)
		}

		// The store detects changed bytes. Whatever passes it must not crash the reader.
		for _, change := range []byte{1, 2, 0x80} {
			changed := storedShard{slices.Clone(stored.head), stored.pages}
			if changed.head[i] ^= change; change != 0x80 || stored.head[i] != 0 { // that would claim megabytes
				_, _ = changed.read()
			}
		}
	}

	// A load may read the head before an erasure, and the page after it.
	before := stored.head
	stored.erase(t, "de")
	if _, err := (storedShard{before, stored.pages}).read(); !errors.Is(err, search.ErrCorrupt) {
		t.Errorf("a newer page gives %v", err)
	}
}

// The file is the head of holidayDocuments. If this test fails, stored shards need another mark or analyzer number.
func TestAShardOfFormat5StaysReadable_N5(t *testing.T) {
	head, err := os.ReadFile("testdata/shard-5.head")
	if err != nil {
		t.Fatal(err)
	}
	s, err := storedShard{head: head}.read()
	if err != nil {
		t.Fatal(err)
	}

	q := words("Antrag")
	if q.Filter, err = filter.Parse(`metadata.team = "de"`); err != nil {
		t.Fatal(err)
	}
	x := unmergedIndex(t, search.Batch{Shards: []*search.Shard{s}})
	if hits := find(t, x.View(), q).Hits; len(hits) != 1 || hits[0].DocumentID != "de" {
		t.Errorf("found %v", ids(hits))
	}
}

// Encoding searches the new segment for function words, to tell which short documents may have compounds.
func TestAShardStoresEnglishThatIsTooShortToDetect_N5(t *testing.T) {
	docs := []search.SegmentDoc{doc("a", 1, "the mill"), doc("b", 1, "you and the barn")}
	stored := cutShard(t, docs, docs, 1000)
	stored.erase(t, "a")

	s, err := stored.read()
	if err != nil {
		t.Fatal(err)
	}

	var ids []string
	for _, d := range s.Documents {
		ids = append(ids, d.ID)
	}
	if !slices.Equal(ids, []string{"b"}) {
		t.Errorf("the shard has %v, want b", ids)
	}
}

// variedDocument has a random selection of everything that a segment stores.
func variedDocument(r *rand.Rand, n int) search.SegmentDoc {
	d := doc(fmt.Sprint("doc", n), int64(n))
	d.Name = []string{d.ID, "Report 2024.pdf", ""}[r.IntN(3)]
	d.Language = "de"
	d.Created = time.Unix(int64(r.IntN(1e9)), 0)
	d.Title = []string{"", d.Name, "Größe"}[r.IntN(3)]
	d.MediaType = fmt.Sprint("text/", r.IntN(2))
	d.Metadata = map[string]string{
		"n": d.ID,
	}
	vector := func(dims int) []float32 { // some need the low plane
		x := slices.Repeat([]float32{127}, dims)
		x[1] = float32(r.IntN(200)) / float32(1+r.IntN(2)) / 2
		return x
	}
	for i := range 1 + r.IntN(4) {
		c := pipeline.Chunk{Ordinal: i, Page: r.IntN(2) * r.IntN(300), Headings: []string{"Übersicht"}[:r.IntN(2)]}
		for range r.IntN(200) {
			c.Text += fmt.Sprintf("wort%cx%d SLA ", 'a'+r.IntN(26), r.IntN(1+r.IntN(300)))
		}
		if r.IntN(4) == 0 {
			c.Kind, c.Text = pipeline.BlockTable, strings.Repeat("Anna | Kiel\n", r.IntN(40))+"Bert | Ulm\n"
		}
		e := pipeline.Embedding{Space: pipeline.Space(r.IntN(2))}
		for range r.IntN(3) {
			e.Vectors = append(e.Vectors, vector(40))
		}
		d.Chunks = append(d.Chunks, c)
		d.Embeddings = append(d.Embeddings, e)
		d.RescoringVectors = append(d.RescoringVectors, vector(8))
	}
	return d
}

func snapshotOfSegment(t *testing.T, s *search.Segment) []byte {
	x := search.New(search.Options{})
	defer x.Close()
	apply(t, x, search.Batch{Append: []*search.Segment{s}})
	var out bytes.Buffer
	if _, err := x.View().WriteTo(&out); err != nil {
		t.Fatal(err)
	}
	return out.Bytes()
}
