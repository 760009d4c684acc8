package kbindex

import (
	"context"
	"slices"

	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
)

// erasuresPerBuild is how many erasures from a shard cost as much as writing it again. With that many waiting
// for each shard, an erasure removes the shards of its documents, and a later save writes them from what is left.
const erasuresPerBuild = 4

// EraseStored removes whatever the stored index has of some documents. waiting is the number of further ones. It runs
// off the mailbox, after the save that was in progress when they were deleted. It reports whether it removed a shard,
// for [Manager.MarkErased].
func (m *Manager) EraseStored(
	ctx context.Context,
	fence storeapi.Fence,
	docs []*kb.Document,
	waiting int,
) (removed bool, err error) {
	if err := m.cfg.Store.SaveIndex(ctx, fence, nil); err != nil {
		return false, err
	}
	if err := m.shardsTurn.Acquire(ctx, 1); err != nil {
		return false, err
	}
	defer m.shardsTurn.Release(1)
	st := shardStore{m.cfg.Store, fence}
	shards, err := st.listForChange(ctx)
	if err != nil {
		return false, err
	}
	mass := len(docs)+waiting >= erasuresPerBuild*len(shards)
	for _, s := range shards {
		if !slices.ContainsFunc(docs, func(d *kb.Document) bool { return s.has(d.CreatedSeq) }) ||
			!mass && st.erase(ctx, s, docs) == nil {
			continue
		}
		if err := st.remove(ctx, s.names()); err != nil {
			return false, err
		}
		removed = true
	}
	return removed, nil
}

// erase rewrites the head of a shard, and the pages that have some documents, in one commit.
func (st shardStore) erase(ctx context.Context, s storedShard, docs []*kb.Document) error {
	shard, err := st.readHead(ctx, s)
	if err != nil {
		return err
	}

	ids := make([]string, len(docs))
	for i, d := range docs {
		ids[i] = d.ID
	}
	pages, found := shard.PagesOf(ids)
	if !found {
		return nil
	}
	for _, page := range pages {
		if err := st.readPage(ctx, s, shard, page); err != nil {
			return err
		}
	}

	rest := shard.Without(ids)
	put := map[string][]byte{s.name(): rest.EncodeHead()}
	for _, page := range pages {
		put[s.pageName(int64(page))] = rest.EncodePage(page)
	}
	return st.change(ctx, storeapi.ShardChange{Put: put})
}
