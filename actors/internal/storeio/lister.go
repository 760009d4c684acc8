package storeio

import (
	"context"

	"granary.dev/granary/internal/domain/journal"
)

// ChunkLister is the part of [journal.ChunkStore] that [ReadChunks] uses.
type ChunkLister interface {
	Chunks(ctx context.Context, s journal.Scope, attempt string, after, limit int) ([]journal.Chunk, error)
}
