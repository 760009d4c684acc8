package search

import (
	"context"
	"errors"
	"slices"

	"granary.dev/granary/internal/fair"
)

// Saves and erasures replace the stored shards that an index reads, and a replica is not even told. So an index
// follows its store by itself: it opens the new shards, and moves each live document to the one that has the same
// content. Like a merge, that changes neither the documents of the index nor its revision.

// ErrShardReplaced is the error of a [ShardSource] for a shard that is no longer stored.
var ErrShardReplaced = errors.New("search: the shard has been replaced")

// ShardSource has the stored shards of one index. It is safe for concurrent use.
type ShardSource interface {
	// ListShards returns those that can be read in place.
	ListShards(ctx context.Context) ([]ShardInfo, error)
	// OpenShard reads the root of one. It returns nil if that is of no use to this index.
	OpenShard(ctx context.Context, info ShardInfo) (*Shard, error)
}

// ReopenShards replaces the segments whose shards the store no longer has. If the store has no other copy of some of
// their documents, [View.Err] reports that for as long as those are live. Errors are those of ctx and the [ShardSource].
func (x *Index) ReopenShards(ctx context.Context) error {
	if !x.View().readsInPlace {
		return nil
	}
	return x.openShards(ctx, false)
}

// NoteSavedShards tells the index that its stored shards have changed, so that it can give up the memory of their
// documents if the node needs it. Otherwise it is like [Index.ReopenShards].
func (x *Index) NoteSavedShards(ctx context.Context) error {
	x.mu.Lock()
	x.residency.canUnload.Store(true)
	x.updateUsage()
	x.mu.Unlock()

	return x.ReopenShards(ctx)
}

// openShards opens the successors of replaced shards, or all shards that are not open.
func (x *Index) openShards(ctx context.Context, all bool) error {
	paused := fair.Pause(ctx)
	err := x.residency.opening.Acquire(ctx, 1)
	paused.Resume()
	if err != nil {
		return err
	}
	defer x.residency.opening.Release(1)

	// A merge would rewrite a segment whose documents are all about to move.
	x.residency.isOpening.Store(true)
	defer x.residency.isOpening.Store(false)

	for {
		if err := x.openShardsOnce(ctx, all); !errors.Is(err, ErrShardReplaced) {
			return err
		}
	}
}

func (x *Index) openShardsOnce(ctx context.Context, all bool) error {
	// This comes before the list. A root is removed no later than its blocks, so a shard that was broken before and is
	// still listed is damaged.
	open, broken := x.View().openShards()

	stored, err := x.options.Shards.ListShards(ctx)
	if err != nil {
		return err
	}

	replaced := slices.DeleteFunc(slices.Clone(open), func(f *shardFiles) bool {
		return slices.Contains(stored, f.ShardInfo)
	})
	for _, info := range stored {
		isOpen := slices.ContainsFunc(open, func(f *shardFiles) bool { return f.ShardInfo == info })
		isSuccessor := slices.ContainsFunc(replaced, func(f *shardFiles) bool {
			return f.First <= info.Last && info.First <= f.Last
		})
		if isOpen || !isSuccessor && !all {
			continue
		}

		shard, err := x.options.Shards.OpenShard(ctx, info)
		if err != nil {
			return err
		}
		if shard != nil {
			x.moveDocumentsTo(shard)
		}
	}

	// A segment without live documents has left the index by now. Searches that still have it may not need its blocks.
	remaining, _ := x.View().openShards()
	for _, f := range remaining {
		if slices.Contains(replaced, f) || slices.Contains(broken, f) {
			f.isLost.Store(true)
		}
	}
	return nil
}

// openShards returns the shards that the view reads in place, and those of them in which a read has failed for good.
func (v *View) openShards() (open, broken []*shardFiles) {
	for i := range v.segs {
		f := v.segs[i].seg.files
		if f == nil {
			continue
		}

		if open = append(open, f); f.set.IsBroken() {
			broken = append(broken, f)
		}
	}
	return open, broken
}

// moveDocumentsTo adds a shard to the index, with those of its documents that are live there with the same content.
func (x *Index) moveDocumentsTo(shard *Shard) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.closed {
		return
	}

	e := edit{view: x.view.Load()}
	e.begin()

	to, last := shard.part.seg, 0
	for doc := range uint32(len(to.docs)) {
		at, old, isLive := e.view.liveFrom(last, to.docs[doc].id)
		if !isLive || !hasSameContent(e.segs[at].seg, old, to, doc) {
			shard.Drop(int(doc))
			continue
		}

		if now := e.segs[at].seg.descs[old].Load(); *now != *to.descs[doc].Load() {
			to.setDescription(doc, now)
		}
		e.segs[at].hasMoved = true
		e.removeAt(at, old)
		last = at // consecutive documents are mostly in one segment
	}

	e.add(shard.part)
	x.publish(e.segs, e.view.revision)
}

// hasSameContent reports whether two documents have the same terms and vectors. An attempt always has the same text,
// but gets its vectors in steps, each in a separate vector space.
func hasSameContent(a *Segment, docOfA uint32, b *Segment, docOfB uint32) bool {
	return a.docs[docOfA].attempt == b.docs[docOfB].attempt &&
		hasVectorsOf(a, docOfA, b, docOfB) && hasVectorsOf(b, docOfB, a, docOfA)
}

// hasVectorsOf reports whether a document has as many vectors as another, in each set of that other's segment.
func hasVectorsOf(s *Segment, doc uint32, other *Segment, otherDoc uint32) bool {
	for i := range other.vectors {
		wanted := &other.vectors[i]
		from, to := other.rowsOf(wanted, otherDoc, otherDoc+1)

		first, end := 0, 0
		if set := findVectors(s.vectors, wanted.space, wanted.dims); set != nil {
			first, end = s.rowsOf(set, doc, doc+1)
		}
		if end-first != to-from {
			return false
		}
	}
	return true
}
