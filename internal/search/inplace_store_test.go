package search_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"

	"granary.dev/granary/internal/search"
	"granary.dev/granary/internal/search/blocks"
)

var errOutage = errors.New("the store is unavailable")

// blockStore holds the roots and blocks of one index.
type blockStore struct {
	t     testing.TB
	cache *blocks.Cache // may be nil

	mu      sync.Mutex
	roots   map[search.ShardInfo][]byte
	blocks  map[string][]byte
	written int // roots, including those that were replaced

	reads, bytesRead int
	failingRead      int // counted from 1; 0: none
}

// storeShards stores documents in shards of a size.
func storeShards(t testing.TB, docs []search.SegmentDoc, size int) *blockStore {
	st := &blockStore{t: t, roots: make(map[search.ShardInfo][]byte), blocks: make(map[string][]byte)}

	for part := range slices.Chunk(docs, size) {
		var wanted []search.ShardDocument
		for _, d := range part {
			wanted = append(wanted, search.ShardDocument{ID: d.ID, Attempt: d.Attempt})
		}

		x := search.New(search.Options{})
		apply(t, x, search.Batch{Add: []*search.Segment{segment(t, part...)}})
		shard, err := x.View().CutShard(wanted, 1<<20)
		x.Close()
		st.check(err)

		position := int64(len(st.roots))
		root, err := shard.WriteBlocks(t.Context(), st.writer())
		st.check(err)
		st.putRoot(search.ShardInfo{First: position, Last: position}, root)
	}
	return st
}

func (st *blockStore) check(err error) {
	st.t.Helper()
	if err != nil {
		st.t.Fatal(err)
	}
}

func (st *blockStore) writer() *blocks.Writer {
	return blocks.NewWriter("", func(some map[string][]byte) error {
		st.mu.Lock()
		defer st.mu.Unlock()
		for name, block := range some {
			st.blocks[name] = slices.Clone(block)
		}
		return nil
	})
}

// putRoot replaces the shard with the range of old, if there is one.
func (st *blockStore) putRoot(old search.ShardInfo, root []byte) {
	st.mu.Lock()
	defer st.mu.Unlock()

	delete(st.roots, old)
	st.written++
	st.roots[search.ShardInfo{Name: fmt.Sprint(st.written), First: old.First, Last: old.Last}] = root
}

func (st *blockStore) ReadBlocks(_ context.Context, names []string) (found [][]byte, err error) {
	st.mu.Lock()
	defer st.mu.Unlock()

	if st.reads++; st.reads == st.failingRead {
		return nil, errOutage
	}
	for _, name := range names {
		found = append(found, slices.Clone(st.blocks[name]))
		st.bytesRead += len(st.blocks[name])
	}
	return found, nil
}

func (st *blockStore) ListShards(context.Context) ([]search.ShardInfo, error) {
	st.mu.Lock()
	defer st.mu.Unlock()

	inOrder := func(a, b search.ShardInfo) int { return int(a.First - b.First) }
	return slices.SortedFunc(maps.Keys(st.roots), inOrder), nil
}

func (st *blockStore) OpenShard(_ context.Context, info search.ShardInfo) (*search.Shard, error) {
	st.mu.Lock()
	defer st.mu.Unlock()

	if st.roots[info] == nil {
		return nil, search.ErrShardReplaced
	}
	return search.ReadShardRoot(bytes.NewReader(st.roots[info]), info, blocks.Origin{Source: st, Cache: st.cache})
}

func (st *blockStore) shards() (shards []*search.Shard, infos []search.ShardInfo) {
	infos, _ = st.ListShards(st.t.Context())
	for _, info := range infos {
		shard, err := st.OpenShard(st.t.Context(), info)
		st.check(err)
		shards = append(shards, shard)
	}
	return shards, infos
}

// open returns an index that reads all shards in place. memory may be nil.
func (st *blockStore) open(memory *search.Memory) *search.Index {
	st.cache = memory.Blocks()

	x := search.New(search.Options{Shards: st, Memory: memory})
	st.t.Cleanup(x.Close)
	shards, _ := st.shards()
	apply(st.t, x, search.Batch{Shards: shards})
	return x
}

// erase rewrites the shards that have some documents, and tells no index.
func (st *blockStore) erase(ids ...string) {
	shards, infos := st.shards()
	for i, shard := range shards {
		if !shard.DropAll(ids) {
			continue
		}

		root, obsolete, err := shard.WriteChanges(st.t.Context(), st.writer())
		st.check(err)
		st.putRoot(infos[i], root)

		st.mu.Lock()
		maps.DeleteFunc(st.blocks, func(name string, _ []byte) bool {
			return slices.ContainsFunc(obsolete, func(prefix string) bool { return strings.HasPrefix(name, prefix) })
		})
		st.mu.Unlock()
	}
}

// contents returns all blocks in an order that does not depend on their random names, and their size.
func (st *blockStore) contents() (all []string, size int) {
	for _, block := range st.blocks {
		all, size = append(all, string(block)), size+len(block)
	}
	slices.Sort(all)
	return all, size
}

// forRequest returns the view of one request, and its reader.
func forRequest(t testing.TB, v *search.View) (*search.View, *search.BlockReader) {
	r := search.NewBlockReader(t.Context())
	return v.ReadWith(r), r
}
