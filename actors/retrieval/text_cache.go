package retrieval

import (
	"slices"
	"strings"
	"sync/atomic"
	"unique"

	"granary.dev/granary/internal/cache"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/search/analysis"
	"granary.dev/granary/internal/search/highlight"
)

const (
	// blockChunks is how many consecutive chunks of an attempt share a cache entry, and so its TTL.
	blockChunks = 64
	// chunkBytes is the approximate size of a cached chunk without its texts.
	chunkBytes = 224
	// prepareAfterUses is the number of cache hits after which a chunk is worth tokenizing into a [highlight.Passage].
	prepareAfterUses = 8
)

// TextCache holds the chunks that searches of one index have read, because different queries find the same
// ones. The chunks of an attempt never change, so they stay until their document does. A nil TextCache holds nothing.
type TextCache struct {
	blocks     *cache.Pieces
	misses     atomic.Int64 // chunks that searches had to read
	prefetched atomic.Int64 // chunks that were read ahead
}

// NewTextCache returns an empty cache inside c, or nil if c is nil.
func NewTextCache(c *cache.Cache, id storeapi.Identity) *TextCache {
	if c == nil {
		return nil
	}
	return &TextCache{blocks: c.Pieces(cache.Answers, id.Tenant, id.ID)}
}

// Remove removes the searchable chunks of a document, also those that a running search has yet to add.
func (c *TextCache) Remove(d *kb.Document) {
	if c != nil && d != nil && d.Live != nil {
		c.blocks.Remove(d.Live.Attempt, (d.Live.Chunks+blockChunks-1)/blockChunks)
	}
	if c != nil && d.IsRecord() {
		c.blocks.Remove(d.Live.Blob, recordForms)
	}
}

// Dropped reports whether an operator has cleared the cache. It must then be replaced.
func (c *TextCache) Dropped() bool { return c != nil && c.blocks.Dropped() }

// End removes all chunks, and rejects later ones.
func (c *TextCache) End() {
	if c != nil {
		c.blocks.End()
	}
}

// cachedChunk is a chunk loaded for a response.
type cachedChunk struct {
	storeapi.Chunk
	passage *highlight.Passage // nil: the text is tokenized for each query
	uses    atomic.Int32
}

// shownFields drops the fields that no response has.
func shownFields(c storeapi.Chunk) storeapi.Chunk {
	c.Hash, c.Model, c.Language = "", "", unique.Make(c.Language).Value()
	return c
}

// packChunks converts consecutive chunks with few allocations, which the garbage collector would have to visit
// in every cycle.
func packChunks(rows []storeapi.Chunk) []*cachedChunk {
	packed, out, texts := make([]cachedChunk, len(rows)), make([]*cachedChunk, len(rows)), make([]string, len(rows))
	for i := range rows {
		texts[i] = rows[i].Text
	}
	text := strings.Join(texts, "")
	for i, row := range rows {
		row.Text, text = text[:len(row.Text)], text[len(row.Text):]
		if i > 0 && slices.Equal(row.Headings, out[i-1].Headings) {
			row.Headings = out[i-1].Headings
		}
		packed[i].Chunk, out[i] = shownFields(row), &packed[i]
	}
	return out
}

// highlight returns the ranges that match the query, and the range of the snippet.
func (t *cachedChunk) highlight(h *highlight.Highlighter) (marks []analysis.Range, part analysis.Range) {
	if t.passage != nil {
		return h.ShowPassage(t.passage)
	}
	return h.Show(t.Text, t.Language)
}

func (t *cachedChunk) bytes() int {
	size := chunkBytes + len(t.Text) + len(t.Layout)
	for _, h := range t.Headings {
		size += len(h)
	}
	if t.passage != nil {
		size += t.passage.Bytes()
	}
	return size
}

// textBlock is an immutable cache entry.
type textBlock struct {
	chunks []*cachedChunk // by ordinal within the block; nil: not read yet
	bytes  int
}

func blockOf(ref storeapi.ChunkRef) cache.PieceKey {
	return cache.PieceKey{Owner: ref.Attempt, Number: ref.Ordinal / blockChunks}
}

// textSession is the use of a [TextCache] by one search. The zero value caches nothing.
type textSession struct {
	cache   *TextCache
	version int
}

// begin starts a session. The search must not see any document that was removed from the cache before.
func (c *TextCache) begin() textSession {
	if c == nil {
		return textSession{}
	}
	return textSession{c, c.blocks.Version()}
}

// peek returns a cached chunk, or nil.
func (s textSession) peek(ref storeapi.ChunkRef) *cachedChunk {
	if s.cache == nil {
		return nil
	}
	block, _ := s.cache.blocks.Get(blockOf(ref)).(textBlock)
	if ref.Ordinal%blockChunks >= len(block.chunks) {
		return nil
	}
	return block.chunks[ref.Ordinal%blockChunks]
}

// find is like peek for a chunk that will be highlighted.
func (s textSession) find(ref storeapi.ChunkRef) *cachedChunk {
	t := s.peek(ref)
	if t == nil || t.passage != nil || t.uses.Add(1) != prepareAfterUses {
		return t
	}
	if p := highlight.NewPassage(t.Text, t.Language); p != nil {
		t = &cachedChunk{Chunk: t.Chunk, passage: p}
		s.add(blockOf(ref), t)
	}
	return t
}

// add caches chunks of one block. If searches add to a block at the same time, some chunks may be lost.
func (s textSession) add(key cache.PieceKey, chunks ...*cachedChunk) {
	if s.cache == nil {
		return
	}
	block, _ := s.cache.blocks.Get(key).(textBlock)
	block.chunks = slices.Clone(block.chunks)
	for _, t := range chunks {
		at := t.Ordinal % blockChunks
		block.chunks = append(block.chunks, make([]*cachedChunk, max(0, at+1-len(block.chunks)))...)
		if old := block.chunks[at]; old != nil {
			block.bytes -= old.bytes()
		}
		block.chunks[at], block.bytes = t, block.bytes+t.bytes()
	}
	s.cache.blocks.Put(key, block, block.bytes+8*cap(block.chunks), s.version)
}
