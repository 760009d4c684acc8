package kbindex

import (
	"bytes"
	"context"
	"slices"

	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
)

// erasuresPerBuild is how many erasures from a shard cost as much as building it. With that many waiting for each
// shard, an erasure removes the shards of its documents, and a later save builds them from what is left.
const erasuresPerBuild = 16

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

// erase rewrites the pages that have some documents, and the head, in one commit.
func (st shardStore) erase(ctx context.Context, s storedShard, docs []*kb.Document) error {
	var buffer bytes.Buffer
	head, err := st.readHead(ctx, s, &buffer)
	if err != nil {
		return err
	}
	ids := make(map[string][]string) // by page
	for _, d := range docs {
		if after, _ := slices.BinarySearch(s.pages, d.CreatedSeq+1); s.has(d.CreatedSeq) && after > 0 {
			name := s.pageName(s.pages[after-1])
			ids[name] = append(ids[name], d.ID)
		}
	}
	put := make(map[string][]byte)
	for name := range ids {
		page, err := st.read(ctx, name, &buffer)
		if err == nil {
			put[name], err = head.Erase(page, ids[name])
		}
		if err != nil {
			return err
		}
	}
	if put[s.name()], err = head.Encode(); err != nil {
		return err
	}
	return st.change(ctx, storeapi.ShardChange{Put: put})
}
