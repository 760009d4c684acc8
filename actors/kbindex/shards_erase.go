package kbindex

import (
	"cmp"
	"context"
	"errors"
	"math/rand/v2"
	"slices"

	"golang.org/x/sync/semaphore"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/fair"
	"granary.dev/granary/internal/search"
)

// maxPagesInPlace is how many pages an erasure replaces in the commit of their head. With more, that commit would keep
// the writes of other tenants waiting, so all pages are written under new names first.
const maxPagesInPlace = 8

// shardEraser removes documents from the stored shards. It needs no index in memory, and runs off the mailbox.
type shardEraser struct {
	store  shardStore
	turn   *semaphore.Weighted
	memory *search.Memory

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

		err := e.rewrite(ctx, s, ids)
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

// rewrite replaces a shard by one without some documents, atomically.
func (e *shardEraser) rewrite(ctx context.Context, s storedShard, ids []string) error {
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

// rebuild stores a shard under new names, a page at a time, and switches to it with the commit of its head.
func (e *shardEraser) rebuild(ctx context.Context, old storedShard, shard *search.Shard) error {
	defer e.memory.AddGarbage(int64(old.chunks) * buildBytesPerChunk)

	next := old
	next.build = rand.Uint64()
	if err := e.store.putPages(ctx, next, shard); err != nil {
		return err
	}

	swap := storeapi.ShardChange{Remove: []string{old.name()}, Put: map[string][]byte{next.name(): shard.EncodeHead()}}
	if err := e.store.change(ctx, swap); err != nil {
		return err
	}
	return e.store.remove(ctx, old.pageNames())
}
