package kbindex

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"time"

	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/search"
	"granary.dev/granary/internal/search/shard"
)

// mergeDelay is how long merges wait after a shard was read. It is shorter than the time after which an index is idle.
const mergeDelay = 900 * time.Millisecond

// shardLoader reads shards into segments. It skips the documents that have changed since, so the index needs no
// comparison with the state afterwards.
type shardLoader struct {
	*loader
	store  shardStore
	docs   *kb.Cursor
	reader search.ShardReader
	buffer bytes.Buffer
}

// readShards adds the usable shards to the loader's empty index, and sets l.present.
func (l *loader) readShards(ctx context.Context) error {
	s := shardLoader{loader: l, store: shardStore{l.cfg.Store, l.fence}, docs: l.wanted.view.Cursor()}
	shards, _, err := s.store.list(ctx)
	if err != nil || len(shards) == 0 {
		return err
	}
	documents := l.wanted.view.Len()
	l.shards.inUse, l.loaded, l.present = true, make(contents, documents), make([]int64, 0, documents)
	for _, stored := range shards {
		before := len(l.present)
		segment, err := s.read(ctx, stored)
		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case err != nil:
			s.discard(before, err)
			continue
		}
		l.engine.Touch()
		l.engine.DeferMerges(mergeDelay)
		// Merges run only if memory is short. They make shards smaller, so the load must not outrun them.
		if err := cmp.Or(
			l.engine.AwaitMerges(ctx),
			l.engine.Apply(search.Batch{Append: []*search.Segment{segment}}),
		); err != nil {
			return err
		}
	}
	return nil
}

// discard forgets the documents of a shard that failed. They are l.present[from:].
func (s *shardLoader) discard(from int, err error) {
	if !errors.Is(err, storeapi.ErrNotFound) {
		s.cfg.Logger.Warn("index shard is unusable; rebuilding it from chunks", "grain", s.id.String(), "error", err)
	}
	for _, created := range s.present[from:] {
		s.loaded.remove(s.wanted.view.At(created).ID)
	}
	s.present = s.present[:from]
}

// read also returns storeapi.ErrNotFound for a shard of another incarnation or model.
func (s *shardLoader) read(ctx context.Context, stored storedShard) (*search.Segment, error) {
	head, err := s.store.readHead(ctx, stored, &s.buffer)
	if err != nil || head.Owner != s.shardOwner() {
		return nil, cmp.Or(err, storeapi.ErrNotFound)
	}
	if err := s.reader.Begin(head, stored.documents, stored.chunks); err != nil {
		return nil, err
	}
	for _, name := range stored.pageNames() {
		page, err := s.store.read(ctx, name, &s.buffer)
		if err == nil {
			err = shard.ReadPage(page, s.addIfCurrent)
		}
		if err != nil {
			return nil, err
		}
	}
	return s.reader.Finish()
}

func (st shardStore) readHead(ctx context.Context, stored storedShard, buffer *bytes.Buffer) (*shard.Head, error) {
	data, err := st.read(ctx, stored.name(), buffer)
	if err != nil {
		return nil, err
	}
	return shard.DecodeHead(data)
}

// addIfCurrent takes documents only in order of creation. So present is sorted, and none is added twice.
func (s *shardLoader) addIfCurrent(stored *shard.Document) {
	d, key := s.wanted.selected(s.docs.Get(stored.ID)), segmentKey{stored.Attempt, stored.Model}
	if d == nil || keyOf(d, s.model) != key || len(s.present) > 0 && d.CreatedSeq <= s.present[len(s.present)-1] {
		return
	}
	s.reader.Add(stored, descriptionOf(d))
	s.loaded.set(d.ID, key)
	s.present = append(s.present, d.CreatedSeq)
}
