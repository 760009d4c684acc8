package drafts

import (
	"context"
	"hash/maphash"
	"time"

	"granary.dev/granary/actors/ingest"
	"granary.dev/granary/actors/sched"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/chunk"
	"granary.dev/granary/internal/pipeline/markdown"
	"granary.dev/granary/internal/pipeline/pagetext"
)

// chunkCache holds a summary of each source for each set of chunking settings. It also holds the chunks of
// the last source that was chunked, because users page through a preview.
type chunkCache struct {
	summaries map[chunkingKey]*chunkSummary
	size      int // total length of the summaries' stats

	lastKey    chunkingKey
	lastChunks []pipeline.Chunk
}

type chunkingKey struct {
	blob                 string // of the source
	target, max, overlap int
}

// chunkSummary describes what would be embedded of a source.
type chunkSummary struct {
	chunks        int
	words, tokens int64        // tokens as estimated by ingest.EstimateTokens
	stats         []chunkStats // nil if the cache is full
	figureTokens  []int32      // for each figure, the LLM's input tokens to describe it

	hardPages, otherPages int // that the LLM could read
}

// chunkStats describes one chunk.
type chunkStats struct {
	hash          uint64 // of the text that is embedded
	words, tokens int32
}

// maxCachedChunks bounds the chunkStats cached for one knowledge base, at 16 bytes each.
const maxCachedChunks = 2_000_000

// hashSeed seeds shortHash. The hashes are compared within one process only.
var hashSeed = maphash.MakeSeed()

func shortHash(hash string) uint64 { return maphash.String(hashSeed, hash) }

func chunkingKeyOf(s *kb.DraftSource, o chunk.Options) chunkingKey {
	return chunkingKey{s.Source.Blob, o.TargetWords, o.MaxWords, o.OverlapSentences}
}

// cacheChunks caches the chunks of a source and their summary.
func (m *Manager) cacheChunks(s *kb.DraftSource, o chunk.Options, chunks []pipeline.Chunk, parsed *pipeline.Parsed) {
	title := ingest.ContentOf(parsed).Title
	c := &chunkSummary{chunks: len(chunks), stats: make([]chunkStats, len(chunks))}
	c.figureTokens = ingest.DescriptionTokens(parsed)
	hard, others := pagetext.Open(parsed).Pages()
	c.hardPages, c.otherPages = len(hard), len(others)

	for i, x := range chunks {
		text := chunk.EmbedText(x, title)
		p := chunkStats{
			hash:   shortHash(chunk.Hash(x, title)),
			words:  int32(chunk.Words(text)),
			tokens: int32(ingest.EstimateTokens(text)),
		}
		c.stats[i], c.words, c.tokens = p, c.words+int64(p.words), c.tokens+int64(p.tokens)
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.cache.size+len(c.stats) > maxCachedChunks {
		c.stats = nil
	}
	key := chunkingKeyOf(s, o)
	if m.cache.summaries[key] == nil {
		m.cache.summaries[key] = c
		m.cache.size += len(c.stats)
	}
	m.cache.lastKey, m.cache.lastChunks = key, chunks
}

func (m *Manager) cachedSummary(s *kb.DraftSource, o chunk.Options) *chunkSummary {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.cache.summaries[chunkingKeyOf(s, o)]
}

// split chunks a parsed source, or returns the cached chunks.
func (r *Reader) split(
	ctx context.Context,
	s *kb.DraftSource,
	parsed *pipeline.Parsed,
	o chunk.Options,
) ([]pipeline.Chunk, error) {
	r.mu.Lock()
	chunks, same := r.cache.lastChunks, r.cache.lastKey == chunkingKeyOf(s, o)
	r.mu.Unlock()
	if same {
		return chunks, nil
	}

	work := sched.Work{Tenant: r.scope.Tenant, KB: r.id.ID, Limit: r.job.MaxSlots, Priority: sched.PriorityPreview}
	slot := r.job.Pipeline.Slots.New(ctx, work)
	err := slot.Take()
	if err != nil {
		return nil, err
	}
	defer slot.Release()

	if chunks, err = chunk.Split(parsed, o); err == nil {
		markdown.SetMedia(parsed.Blocks, chunks)
		r.cacheChunks(s, o, chunks, parsed)
	}
	return chunks, err
}

// readTimeout returns how long a call waits for sources to be read, leaving time to reply before its
// deadline.
func readTimeout(ctx context.Context) time.Duration {
	const limit = 20 * time.Second
	if end, ok := ctx.Deadline(); ok {
		return min(limit, time.Until(end)*3/4)
	}
	return limit
}
