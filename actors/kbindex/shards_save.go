package kbindex

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"math"
	"slices"
	"sync/atomic"

	"github.com/klauspost/compress/zstd"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/retrieval"
	"granary.dev/granary/internal/domain/journal"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/search"
)

// shardWriter is one save of a sharded index. It runs off the mailbox.
type shardWriter struct {
	*loader
	docs    kb.View
	stop    *atomic.Bool
	stored  []shard // in order
	encoder *zstd.Encoder
}

var errInterrupted = errors.New("the save was interrupted")

// writeShards saves the changes of an index. The first save of an index that had one snapshot writes all shards.
func (m *Manager) writeShards(s *saveJob) {
	ix := s.ix
	w := &shardWriter{loader: m.newLoader(ix.model, selection{}), docs: m.Documents(), stop: &s.interrupted}
	w.externalVectors = ix.Vectors != ""
	if view := ix.engine.View(); view.UsesRescoringModel() {
		w.rescored = view
	}
	before := ix.shards
	ix.shards, s.changes = shardState{inUse: true}, ix.changes
	go func() {
		left, err := w.save(s.ctx, before)
		if errors.Is(err, journal.ErrFenced) {
			m.core.Tell(&grain.FenceLost{Fence: w.fence})
		}
		m.host.Post(func() {
			if ix.shards.markDirty(left...); errors.Is(err, errInterrupted) {
				s.changes, err = 0, nil
			}
			m.finishSave(s, err)
			m.scheduleCheckpoint()
		})
	}()
}

// save rewrites the shards that need it, and returns the documents that stay dirty.
func (w *shardWriter) save(ctx context.Context, state shardState) (left []int64, err error) {
	dirty := slices.Compact(slices.Sorted(slices.Values(state.dirty)))
	if !state.inUse {
		for d := range w.docs.Scan {
			dirty = append(dirty, d.CreatedSeq)
		}
	}
	if w.stored, err = w.cfg.listShards(ctx, w.id); err != nil {
		return dirty, err
	}
	if w.encoder, err = newEncoder(); err != nil {
		return dirty, err
	}
	for len(dirty) > 0 {
		part := w.rangeAround(dirty[0])
		n, _ := slices.BinarySearch(dirty, part.last+1)
		if n*staleShare < part.documents {
			left = append(left, dirty[:n]...)
		} else if next, err := w.writeRange(ctx, part); err != nil {
			written, _ := slices.BinarySearch(dirty, next)
			return append(append(left, next), dirty[written:]...), err
		}
		dirty = dirty[n:]
	}
	return left, w.cfg.Store.SaveIndex(ctx, w.fence, nil) // a load would prefer a snapshot from before the shards
}

// rangeAround returns the shard that a document belongs to. If there is none, it returns the gap between two shards,
// together with the preceding one if that is small.
func (w *shardWriter) rangeAround(created int64) shard {
	at, _ := slices.BinarySearchFunc(w.stored, created, func(s shard, seq int64) int { return cmp.Compare(s.last, seq) })
	gap := shard{last: math.MaxInt64 - 1}
	if at < len(w.stored) {
		if w.stored[at].first <= created {
			return w.stored[at]
		}
		gap.last = w.stored[at].first - 1
	}
	if at > 0 {
		if gap.first = w.stored[at-1].last + 1; w.stored[at-1].chunks < w.cfg.shardChunks()/2 {
			gap.first = w.stored[at-1].first
		}
	}
	return gap
}

// writeRange stores the documents of a range in as many shards as they need. After an error, next is where to go on.
func (w *shardWriter) writeRange(ctx context.Context, part shard) (next int64, err error) {
	var docs []*kb.Document
	s := shard{first: part.first}
	for d := range w.docs.Between(part.first, part.last).All {
		if !retrieval.IsSearchable(d) || d.Live.Chunks > maxShardedChunks {
			continue
		}
		if s.chunks >= w.cfg.shardChunks() {
			if err := w.write(ctx, s, docs); err != nil {
				return s.first, err
			}
			s, docs = shard{first: s.last + 1}, nil
		}
		s.last, s.documents, s.chunks, docs = d.CreatedSeq, s.documents+1, s.chunks+max(1, d.Live.Chunks), append(docs, d)
	}
	if len(docs) == 0 {
		return s.first, nil
	}
	return s.first, w.write(ctx, s, docs)
}

// write stores one shard in place of those that it overlaps.
func (w *shardWriter) write(ctx context.Context, s shard, docs []*kb.Document) error {
	if w.stop.Load() {
		return errInterrupted
	}
	w.loaded, w.corrupt = make(contents, len(docs)), make(map[string]segmentKey) // a load reads the corrupt ones again
	read, err := w.readDocuments(ctx, docs)
	if err != nil {
		return err
	}
	segment, err := search.BuildShard(read)
	if err != nil {
		return err
	}
	change := journal.ShardChange{Name: s.name()}
	if change.Data, err = encodeShard(w.encoder, headerOf(w.scope.UID, w.model, w.externalVectors, w.loaded, segment.Attempts), segment); err != nil {
		return err
	}
	w.stored = slices.DeleteFunc(w.stored, func(old shard) bool {
		overlaps := old.first <= s.last && s.first <= old.last
		if overlaps {
			change.Remove = append(change.Remove, old.name())
		}
		return overlaps
	})
	w.stored = append(w.stored, s)
	slices.SortFunc(w.stored, func(a, b shard) int { return cmp.Compare(a.first, b.first) })
	return w.cfg.Store.ChangeIndexShards(ctx, w.fence, change)
}

func encodeShard(encoder *zstd.Encoder, h snapshotHeader, s *search.Segment) ([]byte, error) {
	head, err := h.encode()
	if err != nil {
		return nil, err
	}
	plain := bytes.NewBuffer(head)
	_, err = s.WriteTo(plain)
	return encoder.EncodeAll(plain.Bytes(), nil), err
}
