package storeio

import (
	"context"

	"granary.dev/granary/internal/domain/storeapi"
)

// ChunkLister is the part of [storeapi.ChunkStore] that [ReadChunks] uses.
type ChunkLister interface {
	Chunks(ctx context.Context, s storeapi.Scope, attempt string, after, limit int) ([]storeapi.Chunk, error)
}

// ChunkFinder is the part of [storeapi.ChunkStore] that [ReadAttempts] uses.
type ChunkFinder interface {
	ChunksByRef(
		ctx context.Context,
		s storeapi.Scope,
		refs []storeapi.ChunkRef,
	) (map[storeapi.ChunkRef]storeapi.Chunk, error)
}
