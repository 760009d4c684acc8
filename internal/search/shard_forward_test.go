package search_test

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/search"
	"granary.dev/granary/internal/search/shard"
	"granary.dev/granary/internal/testkit/testsize"
)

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

// storeShard returns the stored head and pages of documents.
func storeShard(t *testing.T, docs []search.SegmentDoc, perPage int) (*shard.Head, [][]byte) {
	var b search.ForwardBuilder
	for page := range slices.Chunk(docs, perPage) {
		if err := b.AddPage(page); err != nil {
			t.Fatal(err)
		}
	}
	head, pages := b.Finish()
	var stored [][]byte
	for _, page := range pages {
		var w shard.PageWriter
		for i := range page {
			w.Add(&page[i])
		}
		stored = append(stored, w.Bytes())
	}
	return head, stored
}

// loadShard reads the wanted documents of a shard.
func loadShard(
	r *search.ForwardReader,
	head *shard.Head,
	pages [][]byte,
	wanted []search.SegmentDoc,
) (*search.Segment, error) {
	data, err := head.Encode()
	if err == nil {
		head, err = shard.DecodeHead(data)
	}
	if err != nil {
		return nil, err
	}
	err = r.Begin(head, 0, 0)
	for i := 0; i < len(pages) && err == nil; i++ {
		err = shard.ReadPage(pages[i], func(stored *shard.Document) {
			if at := slices.IndexFunc(wanted, func(d search.SegmentDoc) bool { return d.ID == stored.ID }); at >= 0 {
				r.Add(stored, search.Description{
					Version:  wanted[at].Version,
					Name:     wanted[at].Name,
					Metadata: wanted[at].Metadata,
				})
			}
		})
	}
	if err != nil {
		return nil, err
	}
	return r.Finish()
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

func TestAForwardShardLoadsAsTheSegmentOfItsRemainingDocuments_N5_I3(t *testing.T) {
	var reader search.ForwardReader
	for seed := range uint64(testsize.Of(100, 5)) {
		r := rand.New(rand.NewPCG(seed, 0))
		var docs, wanted []search.SegmentDoc
		for n := range 50 {
			docs = append(docs, variedDocument(r, n))
		}
		head, pages := storeShard(t, docs, 7)
		for n, d := range docs {
			var err error
			switch r.IntN(6) {
			case 0: // outdated, and skipped by the load
			case 1:
				if pages[n/7], err = head.Erase(pages[n/7], []string{d.ID}); err != nil {
					t.Fatal(err)
				}
			case 2:
				d.Name = "Renamed Häuser"
				fallthrough
			default:
				wanted = append(wanted, d)
			}
		}
		got, err := loadShard(&reader, head, pages, wanted)
		if err != nil || !bytes.Equal(snapshotOfSegment(t, got), snapshotOfSegment(t, segment(t, wanted...))) {
			t.Fatalf("seed %d: the segments differ, or %v", seed, err)
		}
	}
}

func TestPagesOfAnotherShardAreRejected(t *testing.T) {
	few := []search.SegmentDoc{doc("a", 1,
		"barley oats")}
	many := []search.SegmentDoc{doc("a", 1, "barley oats rye"), doc("b", 1, "barley")}
	head, _ := storeShard(t, few, 1)
	_, pages := storeShard(t, many, 1)
	if _, err := loadShard(new(search.ForwardReader), head, pages, many); !errors.Is(err, shard.ErrCorrupt) {
		t.Errorf("got %v", err)
	}
	head.Analyzer--
	if _, err := loadShard(new(search.ForwardReader), head, nil, nil); !errors.Is(err, search.ErrVersion) {
		t.Errorf("terms of another analyzer give %v", err)
	}
}

func TestAForwardShardFindsCompoundsAndGetsVectorCodes_N5(t *testing.T) {
	var docs []search.SegmentDoc
	r := rand.New(rand.NewPCG(1, 0))
	for n := range 600 {
		d, vector := doc(fmt.Sprint("doc", n), 1, "the holiday"), make([]float32, 64)
		for i := range vector {
			vector[i] = r.Float32()
		}
		d.Language, d.Embeddings = "en", []pipeline.Embedding{{Vectors: [][]float32{vector}}}
		docs = append(docs, d)
	}
	docs[7].Language, docs[7].Chunks[0].Text = "de", "Der Urlaubsantrag"
	head, pages := storeShard(t, docs, 100)
	s, err := loadShard(new(search.ForwardReader), head, pages, docs[1:])
	if err != nil {
		t.Fatal(err)
	}
	x := search.New(search.Options{})
	defer x.Close()
	x.DeferMerges(time.Hour)
	apply(t, x, search.Batch{Append: []*search.Segment{s}})
	if hits := find(
		t,
		x.View(),
		words("Antrag"),
	).Hits; len(hits) != 1 || hits[0].DocumentID != "doc7" ||
		!search.LacksCodes(x.View()) {
		t.Errorf("before the merge: %v", ids(hits))
	}
	x.DeferMerges(0)
	apply(t, x, search.Batch{})
	if search.WaitForMerges(x); search.LacksCodes(x.View()) {
		t.Error("no merge built the codes")
	}
}
