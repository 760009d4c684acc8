package ingest

import (
	"context"
	"slices"

	"granary.dev/granary/actors/internal/storeio"
	"granary.dev/granary/internal/domain/journal"
	"granary.dev/granary/internal/pipeline"
)

// putPoints writes the vectors of the run's attempt into their store. Until the journal says
// that the attempt is whole, nobody finds them.
func (j *Job) putPoints(ctx context.Context, embeddings []pipeline.Embedding) error {
	store, err := storeio.RequireVectorStore(j.Pipeline.Vectors)
	if err != nil {
		return err
	}
	w := PointWriter{Verify: j.Pipeline.VerifyFence, Store: store, Fence: j.Fence, Attempt: j.attempt(), Model: j.Model.Name()}
	return w.Write(ctx, PointsOf(embeddings))
}

// pointsAtOnce is how many points are written before the fence is looked at again.
const pointsAtOnce = 500

// PointWriter writes the vectors of one attempt.
type PointWriter struct {
	Verify  func(context.Context, journal.Fence) error
	Store   journal.VectorStore
	Fence   journal.Fence
	Attempt journal.Attempt
	Model   string
	shared  bool // another generation shows the attempt, too
}

// Write writes points and counts them.
func (w *PointWriter) Write(ctx context.Context, points []journal.Point) error {
	for again := false; ; again = true {
		for some := range slices.Chunk(points, pointsAtOnce) {
			if err := w.some(ctx, some); err != nil {
				return err
			}
		}
		n, err := w.Store.CountPoints(ctx, w.Attempt, w.Model)
		if err != nil || n == len(points) || w.shared && n > len(points) {
			return err
		}
		if again {
			return &journal.VectorStoreError{Reason: journal.ReasonVectorsRejected, Message: "The vector store does not have what was written to it."}
		}
		if w.shared {
			continue
		}
		// An earlier run of the attempt may have had more chunks.
		if err := w.Store.DeletePoints(ctx, w.Attempt.Scope, []string{w.Attempt.ID}); err != nil {
			return err
		}
	}
}

// some writes points while the fence holds, or soon after: the store has none of its own, and
// whoever erases counts on the time that a write takes at most.
func (w *PointWriter) some(ctx context.Context, points []journal.Point) error {
	within, cancel := context.WithTimeout(ctx, journal.VectorWriteTime)
	defer cancel()
	if err := w.Verify(within, w.Fence); err != nil {
		return err
	}
	err := w.Store.PutPoints(within, w.Attempt, w.Model, points)
	if err != nil && ctx.Err() == nil && within.Err() != nil {
		return &journal.VectorStoreError{Reason: journal.ReasonVectorsTimeout, Message: "The vector store did not answer in time.", Err: err}
	}
	return err
}

// PointsOf leaves out the chunks without vectors.
func PointsOf(embeddings []pipeline.Embedding) []journal.Point {
	points := make([]journal.Point, 0, len(embeddings))
	for i, e := range embeddings {
		if len(e.Vectors) > 0 {
			points = append(points, journal.Point{Ordinal: i, Space: uint8(e.Space), Vectors: e.Vectors})
		}
	}
	return points
}
