package ingest

import (
	"context"
	"slices"

	"granary.dev/granary/actors/internal/storeio"
	"granary.dev/granary/actors/offload"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/pipeline"
)

// putPoints writes the attempt's vectors to the external vector store. Searches ignore them until the
// attempt is committed.
func (j *Job) putPoints(ctx context.Context, embeddings []pipeline.Embedding) error {
	return j.writePoints(ctx, j.attempt(), j.shared, embeddings)
}

// writePoints is putPoints for any attempt. shared means that another generation uses it too.
func (j *Job) writePoints(ctx context.Context, a storeapi.Attempt, shared bool, embeddings []pipeline.Embedding) error {
	store, err := storeio.RequireVectorStore(j.Pipeline.Vectors)
	if err != nil {
		return err
	}
	w := PointWriter{
		Verify:  j.Pipeline.VerifyFence,
		Store:   store,
		Fence:   j.Fence,
		Attempt: a,
		Model:   j.Model.Name(),
		Record:  j.RecordWrite,
		shared:  shared,
	}

	defer j.Profile.Begin(offload.InService)()
	return w.Write(ctx, PointsOf(embeddings))
}

// pointBatch is the number of points written between two checks of the fence.
const pointBatch = 500

// PointWriter writes the vectors of one attempt to an external vector store.
type PointWriter struct {
	Verify  func(context.Context, storeapi.Fence) error
	Store   storeapi.VectorStore
	Fence   storeapi.Fence
	Attempt storeapi.Attempt
	Model   string
	// Record gets the collections that were written, before Write returns. It may be nil.
	Record func([]kb.VectorCollection)
	shared bool // another generation uses the attempt too, so its points must not be deleted

	Cleared bool // Write has deleted the attempt's points of all models
}

// Write writes the points and verifies their count. If the count is wrong, it writes them once more.
func (w *PointWriter) Write(ctx context.Context, points []storeapi.Point) error {
	for retried := false; ; retried = true {
		for batch := range slices.Chunk(points, pointBatch) {
			if err := w.writeBatch(ctx, batch); err != nil {
				return err
			}
		}

		// The count comes last, so it fails if the points went to another collection than the one that is recorded.
		if err := w.recordCollections(ctx, points); err != nil {
			return err
		}
		n, err := w.Store.CountPoints(ctx, w.Attempt, w.Model)
		if err != nil || n == len(points) || w.shared && n > len(points) {
			return err
		}
		if retried {
			return &storeapi.VectorStoreError{
				Reason:  storeapi.ReasonVectorsRejected,
				Message: "The vector store's point count does not match what was written.",
			}
		}
		if n < len(points) {
			continue
		}
		// An earlier run of the attempt may have had more chunks.
		w.Cleared = true
		if err := w.Store.DeletePoints(ctx, w.Attempt.Scope, []string{w.Attempt.ID}); err != nil {
			return err
		}
	}
}

// recordCollections passes on which collections have some points. A missing one is left out.
func (w *PointWriter) recordCollections(ctx context.Context, points []storeapi.Point) error {
	if w.Record == nil {
		return nil
	}

	var written []kb.VectorCollection
	seen := make(map[storeapi.VectorCollection]bool)
	for _, p := range points {
		c := storeapi.VectorCollection{Model: w.Model, Space: p.Space, Dims: len(p.Vectors[0])}
		if seen[c] {
			continue
		}
		seen[c] = true

		var err error
		if c.ID, err = w.Store.CollectionID(ctx, c); err != nil {
			return err
		}
		if c.ID != "" {
			written = append(written, kb.VectorCollection(c))
		}
	}

	w.Record(written)
	return nil
}

// writeBatch verifies the fence and then writes points within [storeapi.VectorWriteTime]. The vector store
// cannot check fences, so erasure relies on that bound.
func (w *PointWriter) writeBatch(ctx context.Context, points []storeapi.Point) error {
	writeCtx, cancel := context.WithTimeout(ctx, storeapi.VectorWriteTime)
	defer cancel()
	if err := w.Verify(writeCtx, w.Fence); err != nil {
		return err
	}
	err := w.Store.PutPoints(writeCtx, w.Attempt, w.Model, points)
	if err != nil && ctx.Err() == nil && writeCtx.Err() != nil {
		return &storeapi.VectorStoreError{
			Reason:  storeapi.ReasonVectorsTimeout,
			Message: "The write to the vector store timed out.",
			Err:     err,
		}
	}
	return err
}

// PointsOf converts embeddings into points. It skips chunks without vectors.
func PointsOf(embeddings []pipeline.Embedding) []storeapi.Point {
	points := make([]storeapi.Point, 0, len(embeddings))
	for i, e := range embeddings {
		if len(e.Vectors) > 0 {
			points = append(points, storeapi.Point{Ordinal: i, Space: uint8(e.Space), Vectors: e.Vectors})
		}
	}
	return points
}
