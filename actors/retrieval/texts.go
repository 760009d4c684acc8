package retrieval

import (
	"context"
	"maps"
	"slices"

	"granary.dev/granary/internal/cache"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/search"
)

// Searches of a busy index prefetch the chunks around their hits: a range of chunks costs less per chunk than
// single ones, and most later searches then need no store at all.
const (
	prefetchBlocks      = 4    // per search, which bounds its delay
	prefetchAfterOneIn  = 32   // prefetching begins when searches have read one chunk in this many
	prefetchAfterMisses = 256  // and at least this many
	expectedChunkBytes  = 1000 // in the cache
)

// loadTexts returns the chunks of a response, from the cache or the store.
func (q *Query) loadTexts(ctx context.Context, refs []storeapi.ChunkRef) (map[storeapi.ChunkRef]*cachedChunk, error) {
	rows := make(map[storeapi.ChunkRef]*cachedChunk, len(refs))
	var missing []storeapi.ChunkRef
	for _, ref := range refs {
		if t := q.texts.find(ref); t != nil {
			rows[ref] = t
		} else {
			missing = append(missing, ref)
		}
	}
	if len(missing) == 0 {
		return rows, nil
	}
	read, err := q.readChunks(ctx, missing)
	if err != nil {
		return nil, err
	}
	var blocks []cache.PieceKey
	for ref, row := range read {
		rows[ref] = &cachedChunk{Chunk: shownFields(row)}
		q.texts.add(blockOf(ref), rows[ref])
		if len(blocks) < prefetchBlocks && !slices.Contains(blocks, blockOf(ref)) {
			blocks = append(blocks, blockOf(ref))
		}
	}
	if c := q.texts.cache; c != nil && c.shouldPrefetch(len(read), q.source.wholeView().Stats()) &&
		!q.request.GetAllowStale() {
		q.prefetch(ctx, blocks)
	}
	return rows, nil
}

// peekChunks returns chunks from the cache or the store. It caches none, because most will never be shown.
func (q *Query) peekChunks(
	ctx context.Context,
	refs []storeapi.ChunkRef,
) (map[storeapi.ChunkRef]storeapi.Chunk, error) {
	rows := make(map[storeapi.ChunkRef]storeapi.Chunk, len(refs))
	var missing []storeapi.ChunkRef
	for _, ref := range refs {
		if t := q.texts.peek(ref); t != nil {
			rows[ref] = t.Chunk
		} else {
			missing = append(missing, ref)
		}
	}
	if len(missing) == 0 {
		return rows, nil
	}

	read, err := q.readChunks(ctx, missing)
	maps.Copy(rows, read)
	return rows, err
}

// shouldPrefetch counts the misses of a search. It reports whether the index is busy, and all of its chunks fit
// the cache. They are prefetched at most once, so little is wasted if they expire unused.
func (c *TextCache) shouldPrefetch(misses int, size search.Stats) bool {
	chunks := size.Chunks
	if chunks < 2*size.Documents { // most blocks have only the chunk that was just read
		return false
	}
	left := int64(chunks) - c.prefetched.Load()
	return c.misses.Add(int64(misses)) >= int64(max(prefetchAfterMisses, chunks/prefetchAfterOneIn)) && left > 0 &&
		c.blocks.HasRoom(left*expectedChunkBytes)
}

// prefetch caches whole blocks. The search does not depend on them, so an error only ends the prefetching.
func (q *Query) prefetch(ctx context.Context, blocks []cache.PieceKey) {
	for _, block := range blocks {
		rows, err := q.searcher.Chunks.Chunks(ctx, q.target.Scope, block.Owner, block.Number*blockChunks-1, blockChunks)
		if err != nil {
			q.texts.cache.prefetched.Add(blockChunks) // so that a damaged block is not read for ever
			return
		}
		q.texts.cache.prefetched.Add(int64(len(rows)))
		q.texts.add(
			block,
			packChunks(
				slices.DeleteFunc(rows, func(c storeapi.Chunk) bool { return c.Ordinal/blockChunks != block.Number }),
			)...)
	}
}
