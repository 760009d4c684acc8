package search

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/search/filter"
)

func TestN2_WhatSearchesBuildCountsAgainstTheLimit(t *testing.T) {
	docs := make([]SegmentDoc, minDenseChunks)
	for i := range docs {
		docs[i] = SegmentDoc{
			ID:       fmt.Sprint("doc", i),
			Metadata: map[string]string{"price": fmt.Sprint(i)},
			Chunks:   []pipeline.Chunk{{Text: fmt.Sprintf("barley w%d", i)}},
		}
	}
	segment, err := BuildSegment(docs)
	if err != nil {
		t.Fatal(err)
	}
	cheap, err := filter.Parse("metadata.price < 10")
	if err != nil {
		t.Fatal(err)
	}

	m := capped(t, 1<<30)
	x := New(Options{Memory: m})
	t.Cleanup(x.Close)
	if err := x.Apply(Batch{Add: []*Segment{segment}}); err != nil {
		t.Fatal(err)
	}

	barley, _ := segment.terms.find("barley")
	for name, use := range map[string]func(){
		"a column":                  func() { x.View().SelectDocuments(t.Context(), cheap, nil) },
		"the frequencies of a term": func() { segment.frequenciesOf(segment.postingsAt(barley).index) },
		"the masks of readers": func() {
			masks := new(AccessCache)
			for reader := range 8 {
				x.View().Restrict(masks, Reader{
					Key:    fmt.Sprint(reader),
					RuleOf: func(string) (*kb.AccessRule, bool) { return nil, true },
					Allows: func(*kb.AccessRule) bool { return true },
				})
			}
		},
	} {
		before := m.Stats().Held
		use()
		m.countGrowth()
		if grown := m.Stats().Held - before; grown < int64(len(docs)) {
			t.Errorf("%s added %d bytes for %d documents", name, grown, len(docs))
		}
	}
}

func TestN5_LoadedShardsGetTheirCodesInOneMerge(t *testing.T) {
	doc := SegmentDoc{ID: "doc"}
	for _, v := range clustered(rand.New(rand.NewPCG(1, 1)), minCodedVectors, minCodedDims, 2) {
		doc.Chunks = append(doc.Chunks, pipeline.Chunk{Text: "barley"})
		doc.Embeddings = append(doc.Embeddings, pipeline.Embedding{Vectors: [][]float32{v}})
	}
	built, err := BuildSegment([]SegmentDoc{doc})
	if err != nil {
		t.Fatal(err)
	}

	shard := shardOf([]segView{{seg: built}}, nil).part
	shard.seg.measure()
	segs := []segView{shard, {seg: numbered(t, 0)}, shard, shard}
	for room, want := range map[int64]int{0: 1, 2: 2, 50: 3} {
		if got := len(pickMerge(segs, room*shard.seg.fixedBytes)); got != want {
			t.Errorf("room for %d: %d are merged, want %d", room, got, want)
		}
	}
}
