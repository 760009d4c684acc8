package kbindex

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/klauspost/compress/zstd"

	"granary.dev/granary/internal/domain/journal"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/search"
)

// The index of a knowledge base with many documents is stored in shards instead of one snapshot. A shard is a segment
// of documents that were created one after another, so a save writes only what changed, and an erasure deletes only
// the shard of its document. Shards are built from the chunk rows, and a load merges them in the background.
//
// A stored shard is a snapshotHeader and a segment, compressed with zstd.
const (
	// minShards is how many shards the smallest sharded index has, see [Config.LargeIndex].
	minShards = 16
	// staleShare is the inverse of the share of changed documents from which a shard is rewritten. Until then, a load
	// reads them from their rows.
	staleShare = 16
	// maxShardedChunks is the size above which a document is in no shard, because a shard is held in memory whole.
	maxShardedChunks = 1 << 15
)

// shard identifies a stored shard.
type shard struct {
	first, last       int64 // CreatedSeq of its documents
	documents, chunks int
}

const shardName = "%016x-%016x-%d-%d"

func (s shard) name() string { return fmt.Sprintf(shardName, s.first, s.last, s.documents, s.chunks) }

// listShards returns the stored shards in the order of their documents.
func (c *Config) listShards(ctx context.Context, id journal.Identity) ([]shard, error) {
	names, err := c.Store.IndexShards(ctx, id)
	out := make([]shard, len(names))
	for i, name := range names {
		if _, err := fmt.Sscanf(name, shardName, &out[i].first, &out[i].last, &out[i].documents, &out[i].chunks); err != nil {
			return nil, fmt.Errorf("%w: name of an index shard: %w", journal.ErrCorrupt, err)
		}
	}
	return out, err
}

func (c *Config) largeIndex() int  { return cmp.Or(c.LargeIndex, checkpointChunks) }
func (c *Config) shardChunks() int { return max(1, c.largeIndex()/minShards) }

// shardState relates an index to its stored shards.
type shardState struct {
	inUse bool    // the index is stored in shards
	dirty []int64 // CreatedSeq of the documents that the shards lack or have outdated; only while inUse
}

func (s *shardState) markDirty(created ...int64) {
	if s.inUse {
		s.dirty = append(s.dirty, created...)
	}
}

// usesShards reports whether the next save of a ready index writes shards. Earlier releases would not erase them.
func (m *Manager) usesShards(ix *index) bool {
	return ix.shards.inUse || len(ix.loaded) >= m.cfg.largeIndex() && m.cfg.Format() >= kb.FormatFourth
}

// readShards adds the usable shards to the loader's empty index.
func (l *loader) readShards(ctx context.Context) error {
	shards, err := l.cfg.listShards(ctx, l.id)
	if err != nil || len(shards) == 0 {
		return err
	}
	decoder, err := zstd.NewReader(nil, zstd.WithDecoderConcurrency(1))
	if err != nil {
		return err
	}
	defer decoder.Close()
	l.shards.inUse, l.loaded = true, make(contents, l.wanted.view.Len())
	l.engine.DeferMerges(true)
	var b search.Batch
	for i, stored := range shards {
		switch s, err := l.readShard(ctx, decoder, stored); {
		case ctx.Err() != nil:
			return ctx.Err()
		case err == nil:
			b.Append = append(b.Append, s)
		case !errors.Is(err, journal.ErrNotFound):
			l.cfg.Logger.Warn("index shard is unusable; rebuilding it from chunks", "grain", l.id.String(), "error", err)
		}
		if len(b.Append) == search.MaxMergeSegments || i == len(shards)-1 { // so that one merge takes them all
			l.engine.Touch()
			// Merges run only if memory is short. They halve the size of shards, so the load must not outrun them.
			if err := cmp.Or(l.engine.AwaitMerges(ctx), l.engine.Apply(b)); err != nil {
				return err
			}
			b.Append = nil
		}
	}
	return nil
}

func (l *loader) readShard(ctx context.Context, r *zstd.Decoder, stored shard) (*search.Segment, error) {
	h, s, err := l.cfg.openShard(ctx, r, l.id, stored)
	if err != nil || !l.matches(h) {
		return nil, cmp.Or(err, journal.ErrNotFound)
	}
	for id := range s.Attempts {
		if _, twice := l.loaded[hashID(id)]; twice {
			return nil, fmt.Errorf("%w: document %s is in two shards", journal.ErrCorrupt, id)
		}
	}
	l.recordLoaded(s.Attempts, h)
	return s, nil
}

func (c *Config) openShard(ctx context.Context, r *zstd.Decoder, id journal.Identity, stored shard) (h snapshotHeader, s *search.Segment, err error) {
	packed, err := c.Store.OpenIndex(ctx, id.Shard(stored.name()))
	if err != nil {
		return h, nil, err
	}
	defer func() { _ = packed.Close() }() // read-only
	if err := r.Reset(packed); err != nil {
		return h, nil, err
	}
	if h, err = readSnapshotHeader(r); err == nil {
		s, err = search.ReadSegment(r)
	}
	return h, s, err
}
