package storeio

import (
	"context"

	"granary.dev/granary/internal/domain/journal"
)

// ChunkLister is the part of [journal.ChunkStore] that [ReadChunks] uses.
type ChunkLister interface {
	Chunks(ctx context.Context, s journal.Scope, attempt string, after, limit int) ([]journal.Chunk, error)
}

// ChunkFinder is the part of [journal.ChunkStore] that [ReadAttempts] uses.
type ChunkFinder interface {
	ChunksByRef(ctx context.Context, s journal.Scope, refs []journal.ChunkRef) (map[journal.ChunkRef]journal.Chunk, error)
}
