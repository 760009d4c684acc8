package search

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"slices"
	"testing"

	"granary.dev/granary/internal/pipeline"
)

// omitted returns a snapshot without vectors, and the vectors of each document as a store would have them.
func omitted(t *testing.T, x *Index) (snapshot []byte, stored map[string][][]byte) {
	s := x.View().Snapshot()
	whole := s.Size()
	s.OmitVectors()
	var b bytes.Buffer
	if n, err := s.WriteTo(&b); err != nil || n != s.Size() || n >= whole {
		t.Fatalf("wrote %d of %d bytes, %d with vectors: %v", n, s.Size(), whole, err)
	}
	stored = make(map[string][][]byte)
	for _, v := range x.View().segs {
		set := &v.seg.vectors[0]
		for row, chunk := range set.chunks {
			id := v.seg.docs[v.seg.docOf(chunk)].id
			stored[id] = append(stored[id], asBytes(set.high.rows(row, row+1, nil))[:set.dims])
		}
	}
	return b.Bytes(), stored
}

// sourceOf yields a foreign vector, and then the stored ones twice, in the random order of a map.
func sourceOf(stored map[string][][]byte) VectorSource {
	return func(yield func([]byte) bool) error {
		more := yield([]byte{127, 1, 2})
		for _, rows := range stored {
			for _, row := range slices.Concat(rows, rows) {
				more = more && yield(row)
			}
		}
		return nil
	}
}

func loadOmitted(t *testing.T, snapshot []byte, opt Options) *Index {
	x, err := Load(bytes.NewReader(snapshot), opt)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(x.Close)
	return x
}

func wholeSnapshot(t *testing.T, x *Index) []byte {
	var b bytes.Buffer
	if _, err := x.View().WriteTo(&b); err != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}

func TestO3_ASnapshotWithoutVectorsLoadsTheSameIndex(t *testing.T) {
	x := grown(t, Options{})
	for _, stage := range []string{"many segments", "one segment with codes"} {
		snapshot, stored := omitted(t, x)
		for _, m := range []*Memory{nil, capped(t, 1)} {
			y := loadOmitted(t, snapshot, Options{Vectors: sourceOf(stored), Memory: m})
			if !bytes.Equal(wholeSnapshot(t, y), wholeSnapshot(t, x)) || m != nil && m.Stats().OnDisk == 0 {
				t.Errorf("%s, spilled %v: the index differs", stage, m != nil)
			}
		}
		if err := x.Compact(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
}

func TestO3_ADocumentWhoseVectorIsMissingLeavesTheIndex_INV9(t *testing.T) {
	want := grown(t, Options{})
	snapshot, stored := omitted(t, want)
	delete(stored, "doc7") // dead already
	stored["doc8"] = stored["doc8"][1:]
	want.Apply(Batch{Remove: []string{"doc8"}})
	wantHits, _ := nearestIn(t, want)
	for _, m := range []*Memory{nil, capped(t, 1)} {
		x := loadOmitted(t, snapshot, Options{Vectors: sourceOf(stored), Memory: m})
		if got, err := nearestIn(t, x); err != nil || got != wantHits || x.View().Stats().Chunks != 138*5 {
			t.Errorf("spilled %v: %d chunks, %v\n%s\nwant\n%s", m != nil, x.View().Stats().Chunks, err, got, wantHits)
		}
		wholeSnapshot(t, x) // every row is readable
	}
}

func TestO3_EqualVectorsShareARowAndRescoringVectorsStayInTheSnapshot(t *testing.T) {
	vector := clustered(rand.New(rand.NewPCG(1, 1)), 1, 70, 2)[0]
	same := pipeline.Embedding{Vectors: [][]float32{vector}}
	s, err := BuildSegment([]SegmentDoc{{ID: "d", Chunks: []pipeline.Chunk{{Text: "rye"}, {Text: "rye"}},
		Embeddings: []pipeline.Embedding{same, same}, RescoringVectors: [][]float32{{0.6, 0.8}, {1, 0}}}})
	x := New(Options{})
	t.Cleanup(x.Close)
	if err := errors.Join(err, x.Apply(Batch{Add: []*Segment{s}})); err != nil {
		t.Fatal(err)
	}
	snapshot, _ := omitted(t, x)
	y := loadOmitted(t, snapshot, Options{Vectors: func(yield func([]byte) bool) error {
		if yield(QuantizeRow(vector)) {
			t.Error("the load asks for more vectors")
		}
		return nil
	}})
	if !bytes.Equal(wholeSnapshot(t, y), wholeSnapshot(t, x)) {
		t.Error("the index differs")
	}
}

func TestO3_ASnapshotWithoutVectorsNeedsAWorkingSource(t *testing.T) {
	snapshot, _ := omitted(t, grown(t, Options{}))
	for want, source := range map[error]VectorSource{ErrVersion: nil, io.ErrClosedPipe: func(func([]byte) bool) error { return io.ErrClosedPipe }} {
		if _, err := Load(bytes.NewReader(snapshot), Options{Vectors: source}); !errors.Is(err, want) {
			t.Errorf("got %v, want %v", err, want)
		}
	}
}
