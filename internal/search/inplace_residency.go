package search

import (
	"context"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"
)

// An index moves between the store and memory in the background. If it is busy and fits, merges load it: searches then
// consult fewer dictionaries, share what they derive, and need no store. If the node lacks memory, it is unloaded: its
// documents move back to their shards.

const (
	// busySearches is the number of searches after which an index is worth loading. That costs far more than these
	// searches, but one that is asked this often will probably be asked again.
	busySearches = 8
	// rootBytesPerChunk is about what a chunk takes in memory while it is read in place.
	rootBytesPerChunk = 48
	// unloadTimeout bounds an unload, during which nothing else is done about the node's memory for it.
	unloadTimeout = time.Minute
)

// residency is the state of those moves.
type residency struct {
	searches  atomic.Int64 // since the index was opened or unloaded, or a load has failed
	isLoading atomic.Bool  // merges take the segments that are read in place

	canUnload   atomic.Bool // the store has shards with documents that are in memory
	isUnloading atomic.Bool

	opening   *semaphore.Weighted // held while shards are opened
	isOpening atomic.Bool
}

// CountSearch counts a search towards loading the index. It does not block.
func (x *Index) CountSearch() {
	if x.residency.searches.Add(1) == busySearches {
		x.loadIfBusy()
	}
}

// loadIfBusy starts or resumes the merges that load the index, if it deserves them and fits.
func (x *Index) loadIfBusy() {
	v := x.View()
	if !v.readsInPlace || x.residency.searches.Load() < busySearches {
		return
	}

	if !x.residency.isLoading.Load() && !x.hasRoomToLoad(v) {
		return
	}
	x.residency.isLoading.Store(true)

	x.mu.Lock()
	defer x.mu.Unlock()
	x.startMerging()
}

func (x *Index) hasRoomToLoad(v *View) bool {
	var bytes int64
	for i := range v.segs {
		bytes += v.segs[i].seg.bytesToLoad()
	}

	// The margin is for what searches cache. Without it, the index would soon be unloaded again.
	switch m := x.options.Memory; {
	case m == nil:
		return true
	case x.isReplica():
		return m.excess()+bytes+bytes/8 <= 0
	default:
		return m.fits(bytes + bytes/8)
	}
}

// pickLoad returns the next segments that are merged into memory, or nil.
func (x *Index) pickLoad(v *View, budget int64) []segView {
	if !x.residency.isLoading.Load() {
		return nil
	}
	return pickMost(v.segs, budget, func(s *Segment) bool { return s.files != nil })
}

// abandonLoad handles the error of a merge from [Index.pickLoad]. Further searches start the load again.
func (x *Index) abandonLoad(err error) {
	x.stopLoading()
	if NeedsReopen(err) {
		_ = x.ReopenShards(x.ctx) // the next search that needs those shards reports a failure
	}
}

func (x *Index) stopLoading() {
	x.residency.isLoading.Store(false)
	x.residency.searches.Store(0)
}

// bytesToLoad returns about how much more memory a segment takes once it is loaded.
func (s *Segment) bytesToLoad() int64 {
	if s.files == nil {
		return 0
	}

	n := s.mergeBytes() - s.fixedBytes
	for i := range s.vectors {
		set := &s.vectors[i]
		if n += int64(len(set.chunks) * set.stride()); set.low != nil {
			n += int64(len(set.chunks) * set.stride())
		}
	}
	return n
}

// mergeBytes returns about how much memory a merge needs for a segment, excluding its planes.
func (s *Segment) mergeBytes() int64 {
	if s.files == nil {
		return s.fixedBytes
	}

	const bytesPerTerm = 9 // two offsets, and its share of the sparse index
	terms := &s.files.terms
	n := s.fixedBytes + int64(terms.termBytes+terms.postingBytes+bytesPerTerm*terms.count()+s.files.outlines.bytes)

	for i := range s.vectors {
		if set := &s.vectors[i]; set.needsCodes() {
			n += int64(len(set.chunks) * codeBytesPerRow(set.stride()))
		}
	}
	return n
}

// unloadableBytes returns about how much memory [Index.startUnload] would free.
func (x *Index) unloadableBytes(v *View) (bytes int64) {
	if !x.residency.canUnload.Load() {
		return 0
	}

	for i := range v.segs {
		if s := v.segs[i].seg; s.files == nil {
			bytes += s.bytes() - int64(s.Chunks())*rootBytesPerChunk
		}
	}
	return max(0, bytes)
}

// startUnload moves the documents that are in memory to their stored shards, in the background.
func (x *Index) startUnload() {
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.closed || x.residency.isUnloading.Swap(true) {
		return
	}

	x.stopLoading()
	x.merges.Go(x.unload)
}

func (x *Index) unload() {
	ctx, cancel := context.WithTimeout(x.ctx, unloadTimeout)
	defer cancel()

	// If the store fails, the node spills or evicts the index instead, until the next save.
	x.residency.canUnload.Store(false)
	if err := x.openShards(ctx, true); err != nil && x.ctx.Err() == nil {
		x.options.Memory.log.Warn("failed to unload an index", "tenant", x.options.Owner.Tenant, "error", err)
	}

	// What is left of the segments in memory is mostly dead, and is freed by a merge.
	x.mu.Lock()
	x.startMerging()
	x.mu.Unlock()
	_ = x.AwaitMerges(ctx) // nobody waits for the result

	x.mu.Lock()
	defer x.mu.Unlock()
	x.residency.isUnloading.Store(false)
	x.updateUsage()
}
