package kbindex

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"

	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/fair"
	"granary.dev/granary/internal/search"
	"granary.dev/granary/internal/search/blocks"
	"granary.dev/granary/internal/tracing"
)

// blockSource gives an index the shards that it reads in place. It only reads, so it needs no fence, and stays valid
// when the index passes from a replica to an owner. It implements [search.ShardSource] and [blocks.Source].
type blockSource struct {
	cfg   *Config
	id    storeapi.Identity
	owner string // see [loader.shardOwner]
}

func (l *loader) blockSource() *blockSource {
	return &blockSource{cfg: l.cfg, id: l.id, owner: l.shardOwner()}
}

// pause gives up the core of a request while it waits for a store on another server.
func (b *blockSource) pause(ctx context.Context) fair.Paused {
	if b.cfg.SingleNode {
		return fair.Paused{}
	}
	return fair.Pause(ctx)
}

// ReadBlocks implements [blocks.Source].
func (b *blockSource) ReadBlocks(ctx context.Context, names []string) ([][]byte, error) {
	defer b.pause(ctx).Resume()

	ctx, span := tracing.Start(ctx, "read_index_blocks")
	span.SetInt("blocks", len(names))

	found, err := b.cfg.Store.ReadIndexBlocks(ctx, b.id, names)
	switch {
	case err == nil:
		span.End("")
	case errors.Is(err, storeapi.ErrCorrupt):
		span.End("damaged")
		err = fmt.Errorf("%w: %w", blocks.ErrDamaged, err)
	default:
		span.End("unavailable")
	}
	return found, err
}

// ListShards implements [search.ShardSource].
func (b *blockSource) ListShards(ctx context.Context) (infos []search.ShardInfo, err error) {
	defer b.pause(ctx).Resume()

	shards, _, err := shardStore{b.cfg.Store, storeapi.Fence{Identity: b.id}}.list(ctx)
	for _, s := range shards {
		if s.isInBlocks() {
			infos = append(infos, s.info())
		}
	}
	return infos, err
}

// OpenShard implements [search.ShardSource].
func (b *blockSource) OpenShard(ctx context.Context, info search.ShardInfo) (*search.Shard, error) {
	defer b.pause(ctx).Resume()

	stored, _ := parseShardName(info.Name)
	shard, err := b.readRoot(ctx, stored)

	isUnusable := errors.Is(err, storeapi.ErrCorrupt) || errors.Is(err, search.ErrCorrupt) ||
		errors.Is(err, search.ErrVersion)
	switch {
	case errors.Is(err, storeapi.ErrNotFound):
		return nil, search.ErrShardReplaced
	case isUnusable, err == nil && shard.Owner != b.owner:
		return nil, nil
	}
	return shard, err
}

// readRoot opens a shard that is stored in blocks.
func (b *blockSource) readRoot(ctx context.Context, s storedShard) (*search.Shard, error) {
	value, err := b.cfg.Store.OpenIndex(ctx, b.id.Shard(s.name()))
	if err != nil {
		return nil, err
	}
	defer func() { _ = value.Close() }() // read-only

	origin := blocks.Origin{Source: b, Prefix: s.blockPrefix(), Cache: b.cfg.Memory.Blocks(), Tenant: b.id.Tenant}
	return search.ReadShardRoot(value, s.info(), origin)
}

// putBlocks stores the blocks of a new build of s, and returns its root. They are leftovers until that is stored too.
func (st shardStore) putBlocks(ctx context.Context, s *storedShard, shard *search.Shard) (root []byte, err error) {
	s.build, s.version = rand.Uint64(), newVersion()

	// The store lists no blocks, so a marker says that there may be some.
	if err := st.change(ctx, storeapi.ShardChange{Put: map[string][]byte{s.markerName(): {0}}}); err != nil {
		return nil, err
	}

	return shard.WriteBlocks(ctx, blocks.NewWriter(s.blockPrefix(), func(some map[string][]byte) error {
		return st.change(ctx, storeapi.ShardChange{PutBlocks: some})
	}))
}

// newVersion returns a [storedShard.version].
func newVersion() uint64 { return rand.Uint64() | 1 }
