package kbindex

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"

	"golang.org/x/sync/semaphore"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/fair"
	"granary.dev/granary/internal/search"
	"granary.dev/granary/internal/search/blocks"
)

// These limit the vectors that an erasure replaces in the commit of their root or head. With more, that commit would
// keep the writes of other tenants waiting, so the whole shard is written under new names first.
const (
	maxVectorBytesInPlace = 4 << 20
	maxPagesInPlace       = 8
)

// shardEraser removes documents from the stored shards. It needs no index in memory, and runs off the mailbox.
type shardEraser struct {
	store  shardStore
	turn   *semaphore.Weighted
	memory *search.Memory
	source *blockSource
	engine *search.Index // that may be reading the shards in place; may be nil

	// Results.
	found      int  // shards that the store had
	hasDeleted bool // it deleted a shard that it could not rewrite
}

// erase rewrites each shard that has any of the documents, once for all of them.
func (e *shardEraser) erase(ctx context.Context, docs []Deleted) error {
	if err := e.turn.Acquire(ctx, 1); err != nil {
		return err
	}
	defer e.turn.Release(1)

	docs = slices.SortedFunc(slices.Values(docs), func(a, b Deleted) int {
		return cmp.Compare(a.CreatedSeq, b.CreatedSeq)
	})

	// Stores report every unknown failure as an outage, so the last attempt does not wait for one to end.
	for attempt := 1; ; attempt++ {
		isLast := attempt == maxEraseAttempts
		err := e.eraseFromAll(ctx, docs, isLast)
		if isLast || !isTransient(err) {
			return err
		}

		if err := grain.Sleep(ctx, eraseRetry); err != nil {
			return err
		}
	}
}

// isTransient reports whether a call of the store may succeed if it is repeated soon.
func isTransient(err error) bool {
	isOutage := errors.Is(err, storeapi.ErrUnavailable) && !errors.Is(err, storeapi.ErrFull)
	return isOutage || errors.Is(err, storeapi.ErrInDoubt)
}

// eraseFromAll is one attempt. docs are in the order of their creation.
func (e *shardEraser) eraseFromAll(ctx context.Context, docs []Deleted, isLast bool) error {
	shards, err := e.store.listForChange(ctx)
	if err != nil {
		return err
	}
	e.found = len(shards)

	for _, s := range shards {
		ids := idsBetween(docs, s.first, s.last)
		if len(ids) == 0 {
			continue
		}
		if err := fair.Checkpoint(ctx); err != nil {
			return err
		}

		rewrite := e.rewritePages
		if s.isInBlocks() {
			rewrite = e.rewriteBlocks
		}
		err := rewrite(ctx, s, ids)
		if err == nil {
			continue
		}
		if ctx.Err() != nil || isTransient(err) && !isLast {
			return err
		}

		// The shard is damaged or of an earlier release, or the disk is full.
		if err := e.store.remove(ctx, s.names()); err != nil {
			return err
		}
		e.hasDeleted = true
		e.reopen(ctx)
	}
	return nil
}

// idsBetween returns the ids of the documents that were created in a range. docs are in that order.
func idsBetween(docs []Deleted, first, last int64) (ids []string) {
	from, _ := slices.BinarySearchFunc(docs, first, func(d Deleted, seq int64) int {
		return cmp.Compare(d.CreatedSeq, seq)
	})

	for _, d := range docs[from:] {
		if d.CreatedSeq > last {
			break
		}
		ids = append(ids, d.ID)
	}
	return ids
}

// reopen has the open index follow a change, which also drops the cached blocks of the old shard. If that fails, the
// next search that misses them does it.
func (e *shardEraser) reopen(ctx context.Context) {
	if e.engine != nil {
		_ = e.engine.ReopenShards(ctx)
	}
}

// rewriteBlocks replaces a shard by one without some documents, atomically.
func (e *shardEraser) rewriteBlocks(ctx context.Context, s storedShard, ids []string) error {
	shard, err := e.source.readRoot(ctx, s)
	if err != nil || !shard.DropAll(ids) {
		return err
	}
	if shard.IsEmpty() {
		return e.store.remove(ctx, s.names())
	}
	defer e.memory.AddGarbage(int64(s.chunks) * buildBytesPerChunk)

	if shard.VectorBytesToRewrite() > maxVectorBytesInPlace {
		if shard, err = shard.ReadRemaining(ctx); err != nil {
			return err
		}
		return e.rebuild(ctx, s, shard)
	}

	change := storeapi.ShardChange{Remove: []string{s.name()}, PutBlocks: make(map[string][]byte)}
	intoChange := blocks.NewWriter(s.blockPrefix(), func(some map[string][]byte) error {
		maps.Copy(change.PutBlocks, some)
		return nil
	})
	root, obsolete, err := shard.WriteChanges(ctx, intoChange)
	if err != nil {
		return err
	}

	s.version = newVersion()
	change.Put, change.RemoveBlocks = map[string][]byte{s.name(): root}, obsolete
	defer e.reopen(ctx)
	return e.store.change(ctx, change)
}

// rewritePages is like rewriteBlocks, for a shard with a head and pages.
func (e *shardEraser) rewritePages(ctx context.Context, s storedShard, ids []string) error {
	shard, err := e.store.readHead(ctx, s)
	if err != nil {
		return err
	}

	pages, found := shard.PagesOf(ids)
	switch {
	case !found:
		return nil
	case shard.HasOnly(ids):
		return e.store.remove(ctx, s.names())
	}

	isInPlace := len(pages) <= maxPagesInPlace
	if !isInPlace {
		pages = pages[:0]
		for page := range shard.Pages() {
			pages = append(pages, page)
		}
	}
	for _, page := range pages {
		if err := e.store.readPage(ctx, s, shard, page); err != nil {
			return err
		}
	}

	rest := shard.Without(ids)
	if !isInPlace {
		return e.rebuild(ctx, s, rest)
	}

	put := map[string][]byte{s.name(): rest.EncodeHead()}
	for _, page := range pages {
		put[s.pageName(int64(page))] = rest.EncodePage(page)
	}
	return e.store.change(ctx, storeapi.ShardChange{Put: put})
}

// rebuild stores a shard under new names, a part at a time, and switches to it with the commit of its root or head.
func (e *shardEraser) rebuild(ctx context.Context, old storedShard, shard *search.Shard) error {
	defer e.memory.AddGarbage(int64(old.chunks) * buildBytesPerChunk)

	next, put := old, e.store.putPages
	if old.isInBlocks() {
		put = e.store.putBlocks
	}
	root, err := put(ctx, &next, shard)
	if err != nil {
		return err
	}

	swap := storeapi.ShardChange{Remove: []string{old.name()}, Put: map[string][]byte{next.name(): root}}
	if err := e.store.change(ctx, swap); err != nil {
		return err
	}

	e.reopen(ctx)
	return e.store.remove(ctx, old.partNames())
}
