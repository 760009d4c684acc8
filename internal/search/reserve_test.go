package search

import (
	"testing"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/testkit/testsize"
)

// The planes of a large document are allocated once at their final size, because growing them wastes memory
// on copies and spare capacity.
func TestWithVectorsTakesNoMoreRoomThanItsVectors(t *testing.T) {
	testsize.Large(t)
	const chunks, dims = 1000, 64
	texts := make([]pipeline.Chunk, chunks)
	embeddings := make([]pipeline.Embedding, chunks)
	for i := range texts {
		texts[i] = pipeline.Chunk{Ordinal: i, Text: "barley"}
		x := make([]float32, dims)
		x[i%dims] = 1
		embeddings[i] = pipeline.Embedding{Space: pipeline.Space(i % 2), Vectors: [][]float32{x}}
	}
	words, err := BuildSegment([]SegmentDoc{{ID: "d", Attempt: "a", Chunks: texts}})
	if err != nil {
		t.Fatal(err)
	}
	var whole *Segment
	bytes := testing.Benchmark(func(b *testing.B) {
		b.ReportAllocs()
		for b.Loop() {
			whole, err = words.WithVectors(embeddings)
		}
	}).AllocedBytesPerOp()
	if err != nil || len(whole.vectors) != 2 {
		t.Fatalf("%d spaces, %v", len(whole.vectors), err)
	}
	// Growing by append would allocate almost 5x. Under the race detector, each row is allocated before it
	// is appended, which gives 2x.
	if need := int64(chunks * (2*dims + 8)); bytes > need*5/2 {
		t.Errorf("%d bytes were allocated for %d of vectors", bytes, need)
	}
}
