package retrieval

import (
	"context"
	"strconv"
	"sync/atomic"

	"granary.dev/granary/internal/cache"
	"granary.dev/granary/internal/domain/journal"
	"granary.dev/granary/internal/search"
)

// chunkBytes is the approximate size of a cached chunk without its texts.
const chunkBytes = 256

// prepareAfterUses is the number of cache hits after which a chunk is worth tokenizing into a
// [search.Passage].
const prepareAfterUses = 8

// cachedChunk is a chunk loaded for a response.
type cachedChunk struct {
	journal.Chunk
	passage *search.Passage // nil: the text is tokenized for each query
	uses    atomic.Int32
}

// highlight returns the ranges that match the query, and the range of the snippet.
func (t *cachedChunk) highlight(h *search.Highlighter) (marks []search.Range, part search.Range) {
	if t.passage != nil {
		return h.ShowPassage(t.passage)
	}
	return h.Show(t.Text, t.Language)
}

func (t *cachedChunk) store(in *cache.Group, ref journal.ChunkRef) {
	size := chunkBytes + len(t.Text)
	for _, h := range t.Headings {
		size += len(h)
	}
	if t.passage != nil {
		size += t.passage.Bytes()
	}
	in.Put(t, size, ref.Attempt, strconv.Itoa(ref.Ordinal))
}

// findCachedChunk returns a chunk from the cache, or nil.
func findCachedChunk(in *cache.Group, ref journal.ChunkRef) *cachedChunk {
	t, ok := cache.Find(in, func(*cachedChunk) bool { return true }, ref.Attempt, strconv.Itoa(ref.Ordinal))
	if !ok || t.passage != nil || t.uses.Add(1) != prepareAfterUses {
		return t
	}
	if p := search.NewPassage(t.Text, t.Language); p != nil {
		t = &cachedChunk{Chunk: t.Chunk, passage: p}
		t.store(in, ref)
	}
	return t
}

// loadTexts returns the chunks of a response, from the cache or the store. Different queries often find
// the same chunks, so they are cached with the results. They are dropped with them too: at the next
// commit, or when the tenant's encryption keys are destroyed.
func (q *Query) loadTexts(ctx context.Context, refs []journal.ChunkRef) (map[journal.ChunkRef]*cachedChunk, error) {
	group := q.results.Pieces()
	if q.stale {
		group = nil
	}
	rows := make(map[journal.ChunkRef]*cachedChunk, len(refs))
	var missing []journal.ChunkRef
	for _, ref := range refs {
		if t := findCachedChunk(group, ref); t != nil {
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
	for ref, row := range read {
		t := &cachedChunk{Chunk: row}
		t.store(group, ref)
		rows[ref] = t
	}
	return rows, nil
}
