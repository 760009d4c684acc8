package kbindex

import (
	"cmp"
	"context"
	"slices"

	"github.com/klauspost/compress/zstd"

	"granary.dev/granary/internal/domain/journal"
	"granary.dev/granary/internal/domain/kb"
)

// maxRewrittenErasures is the number of documents up to which an erasure rewrites their shards. More of them are
// probably part of a mass deletion, so it deletes the shards, and a later save builds them from what is left.
const maxRewrittenErasures = 4

// EraseStored removes whatever the stored index has of some documents. It runs off the mailbox, after the save that was in
// progress when they were deleted. It returns those whose shard or snapshot is gone, for [Manager.MarkErased].
func (m *Manager) EraseStored(ctx context.Context, fence journal.Fence, docs []*kb.Document) (unsaved []*kb.Document, err error) {
	if err := m.cfg.Store.SaveIndex(ctx, fence, nil); err != nil {
		return nil, err
	}
	shards, err := m.cfg.listShards(ctx, fence.Identity)
	var change journal.ShardChange
	unsaved = slices.Clone(docs)
	for _, s := range shards {
		switch within := func(d *kb.Document) bool { return s.first <= d.CreatedSeq && d.CreatedSeq <= s.last }; {
		case !slices.ContainsFunc(docs, within):
		case len(docs) <= maxRewrittenErasures && m.cfg.rewriteShard(ctx, fence, s, docs) == nil:
			unsaved = slices.DeleteFunc(unsaved, within)
		default: // also works on a full disk
			change.Remove = append(change.Remove, s.name())
		}
	}
	if err != nil || len(change.Remove) == 0 {
		return unsaved, err
	}
	return unsaved, m.cfg.Store.ChangeIndexShards(ctx, fence, change)
}

// rewriteShard stores a shard again without some documents. It fails if no other is left.
func (c *Config) rewriteShard(ctx context.Context, fence journal.Fence, stored shard, docs []*kb.Document) error {
	decoder, err := zstd.NewReader(nil, zstd.WithDecoderConcurrency(1))
	if err != nil {
		return err
	}
	defer decoder.Close()
	h, s, err := c.openShard(ctx, decoder, fence.Identity, stored)
	if err != nil {
		return err
	}
	erased := func(id string) bool {
		return slices.ContainsFunc(docs, func(d *kb.Document) bool { return d.ID == id })
	}
	h.KeywordOnly, h.Interim = slices.DeleteFunc(h.KeywordOnly, erased), slices.DeleteFunc(h.Interim, erased)
	encoder, err := newEncoder()
	if s = s.Without(erased); err != nil || s == nil {
		return cmp.Or(err, journal.ErrNotFound)
	}
	change := journal.ShardChange{Name: stored.name()}
	if change.Data, err = encodeShard(encoder, h, s); err != nil {
		return err
	}
	return c.Store.ChangeIndexShards(ctx, fence, change)
}
