package search

import (
	"cmp"
	"context"
	"errors"
	"math/bits"
	"slices"
	"time"

	"granary.dev/granary/internal/fair"
)

// The merge policy is tiered. Each tier is eight times as large as the one below, and eight
// segments of a tier are merged into one. So a chunk is rewritten once per tier, and ten thousand
// documents added one by one end up in a few dozen segments. A segment is rewritten by itself when
// a third of it is dead (deleted or replaced). That bounds the error in document frequencies,
// which include dead chunks. No merge exceeds the node's merge budget, so a large index stays in
// several segments.
const (
	tierWidth    = 8       // segments in one tier that trigger a merge
	smallSegment = 16      // chunks; the lowest tier
	largeSegment = 1 << 18 // chunks; the largest result of a merge
)

// maxMergeSegments is the most segments that one merge takes.
const maxMergeSegments = 128

func tierOf(s *segView) int {
	live := s.seg.Chunks() - s.dead
	return (bits.Len(uint(live/smallSegment)) + 2) / 3
}

func mostlyDead(s *segView) bool {
	return s.dead*3 > s.seg.Chunks() || s.deadCount*3 > len(s.seg.docs) && s.seg.Chunks() == 0
}

// lacksCodes is true for a segment from the head and the pages of a shard, until a merge has rewritten it.
func (s *Segment) lacksCodes() bool {
	return slices.ContainsFunc(s.vectors, func(v vectorSet) bool { return !v.hasCodes() && v.needsCodes() })
}

// DeferMerges makes merges wait for a time, unless memory is short, so that a load and the searches that wait for it
// have the CPU. They resume with the next change after that, or when the index is idle.
func (x *Index) DeferMerges(wait time.Duration) {
	x.deferredUntil.Store(time.Now().Add(wait).UnixNano())
}

// AwaitMerges waits until no merge is running. Errors are those of [Index.Compact].
func (x *Index) AwaitMerges(ctx context.Context) error {
	return x.runExclusive(ctx, func() error { return nil })
}

// nextMerge returns the segments to merge next, or nil if there are none.
func (x *Index) nextMerge() []segView {
	v := x.View()
	if m := x.options.Memory; v.Err() != nil || x.residency.isOpening.Load() ||
		time.Now().UnixNano() < x.deferredUntil.Load() && (m == nil || m.excess() <= 0) {
		return nil
	}
	budget := x.options.Memory.mergeBudget()
	if picked := pickMerge(v.residentSegments(), budget); picked != nil {
		return picked
	}
	if picked := x.pickLoad(v, budget); picked != nil || x.idleState.Load() != stateIdle {
		return picked
	}
	return pickIdleMerge(v.residentSegments(), budget)
}

// residentSegments returns the segments that are in memory. Those in the store are rewritten by saves instead.
func (v *View) residentSegments() []segView {
	if !v.readsInPlace {
		return v.segs
	}
	return slices.DeleteFunc(slices.Clone(v.segs), func(s segView) bool { return s.seg.files != nil })
}

// pickMerge applies the merge policy. budget is in bytes, excluding vector planes.
func pickMerge(segs []segView, budget int64) []segView {
	var counts [12]int
	for i := range segs {
		counts[min(tierOf(&segs[i]), len(counts)-1)]++
	}
	for tier, n := range counts {
		if n < tierWidth {
			continue
		}
		var picked []segView
		chunks, bytes := 0, int64(0)
		for i := range segs {
			if tierOf(&segs[i]) != tier || len(picked) == maxMergeSegments {
				continue
			}
			s := segs[i].seg
			// Skip a segment above half of the limit: it could grow only a little.
			if max(chunks, s.Chunks())+s.Chunks() > largeSegment || max(bytes, s.fixedBytes)+s.fixedBytes > budget {
				continue
			}
			chunks, bytes = chunks+s.Chunks(), bytes+s.fixedBytes
			picked = append(picked, segs[i])
		}
		if len(picked) > 1 {
			return picked
		}
	}
	for i := range segs {
		if mostlyDead(&segs[i]) || segs[i].hasMoved {
			return segs[i : i+1 : i+1]
		}
	}

	// If each got its codes alone, idle compaction would merge them and build the codes a second time.
	return pickMost(segs, budget, (*Segment).lacksCodes)
}

// pickMost returns as many of the wanted segments as one merge can take, and at least one if there are any.
func pickMost(segs []segView, budget int64, isWanted func(*Segment) bool) (picked []segView) {
	chunks, bytes := 0, int64(0)
	for i := range segs {
		s := segs[i].seg
		if !isWanted(s) {
			continue
		}

		fits := chunks+s.Chunks() <= largeSegment && bytes+s.mergeBytes() <= budget && len(picked) < maxMergeSegments
		if fits || len(picked) == 0 {
			chunks, bytes = chunks+s.Chunks(), bytes+s.mergeBytes()
			picked = append(picked, segs[i])
		}
	}
	return picked
}

// mergeLoop merges until nothing is left to merge or the index is closed.
func (x *Index) mergeLoop() {
	for {
		picked := x.nextMerge()
		if len(picked) > 0 {
			// Otherwise it fails only if the index is closed or unreadable. nextMerge then ends the loop.
			err := x.options.Gate.Run(x.ctx, x.options.Owner.Tenant, func(ctx context.Context) error {
				return x.mergeOnce(ctx, picked)
			})
			if errors.Is(err, ErrBlockRead) {
				x.abandonLoad(err)
			}
		}
		x.mu.Lock()
		if x.ctx.Err() != nil || len(x.nextMerge()) == 0 {
			x.endMerge()
			x.mu.Unlock()
			return
		}
		x.mu.Unlock()
	}
}

// mergeOnce merges picked without blocking the index, and replaces them with the result.
func (x *Index) mergeOnce(ctx context.Context, picked []segView) error {
	reserved := &reservation{memory: x.options.Memory}
	defer reserved.release()
	var bytes int64
	for i := range picked {
		bytes += picked[i].seg.mergeBytes()
	}
	if err := reserved.acquireMergeBudget(ctx, bytes); err != nil {
		return err
	}

	reader := NewBulkReader(ctx)
	merged, moved := mergeSegments(reader.attach(picked), reserved, func() (mustStop bool) {
		// A load or an erasure may be waiting for this merge, or for its budget.
		if x.mergeWaiters.Load() == 0 && !reserved.isAwaited() {
			_ = fair.Checkpoint(ctx)
		}
		return ctx.Err() != nil || x.ctx.Err() != nil || reader.Err() != nil
	})

	x.mu.Lock()
	defer x.mu.Unlock()
	if x.closed {
		return ErrClosed
	}
	if err := cmp.Or(ctx.Err(), reader.Err(), (&View{segs: picked}).Err()); err != nil {
		return err
	}

	if picked[0].seg.files != nil {
		x.residency.canUnload.Store(true)
	}
	reserved.release() // otherwise the merged segment would count twice
	x.replace(picked, merged, moved)
	return nil
}

// replace swaps picked for merged. It carries over the deletions and description changes made
// during the merge. The caller holds mu.
func (x *Index) replace(picked []segView, merged *Segment, moved [][]int) {
	now := x.view.Load()
	e := edit{view: &View{}}
	e.begin()
	if merged != nil {
		e.add(segView{seg: merged})
	}
	var rest []segView
	current := make(map[*Segment]*segView, len(picked))
	for i := range now.segs {
		s := &now.segs[i]
		if slices.ContainsFunc(picked, func(p segView) bool { return p.seg == s.seg }) {
			current[s.seg] = s
			continue
		}
		rest = append(rest, *s)
	}
	for i := range picked {
		for doc, to := range moved[i] {
			s := current[picked[i].seg] // nil: all its documents are dead
			switch {
			case to < 0:
			case s == nil || s.deadDocs.has(uint32(doc)):
				if now.readsInPlace && (s == nil || s.hasMoved) {
					e.segs[0].hasMoved = true
				}
				e.removeAt(0, uint32(to))
			case s.seg.descs[doc].Load() != merged.descs[to].Load():
				merged.setDescription(uint32(to), s.seg.descs[doc].Load())
			}
		}
	}
	x.publish(append(rest, e.segs...), now.revision)
}

// Compact waits for a running merge and then merges all segments into one, for instance before a
// snapshot. It returns [ErrClosed] after Close, or ctx's error.
func (x *Index) Compact(ctx context.Context) error {
	return x.runExclusive(ctx, func() error {
		v := x.View()
		if len(v.segs) == 0 || len(v.segs) == 1 && v.segs[0].deadCount == 0 || v.chunks > MaxSegmentChunks {
			return nil
		}
		return x.mergeOnce(ctx, v.segs)
	})
}

// Purge rewrites the segments that have dead documents. Later views and their snapshots contain
// nothing that was removed or replaced before the call. Errors are those of Compact.
func (x *Index) Purge(ctx context.Context) error {
	return x.runExclusive(ctx, func() error {
		segs := slices.Clone(x.View().segs)
		for i := range segs {
			if segs[i].deadCount > 0 {
				if err := x.mergeOnce(ctx, segs[i:i+1]); err != nil {
					return err
				}
			}
			segs[i] = segView{} // so that only one segment at a time is in memory twice
		}
		return nil
	})
}

// runExclusive waits for a running merge, and blocks other merges while merge runs.
func (x *Index) runExclusive(ctx context.Context, merge func() error) error {
	for ctx.Err() == nil {
		x.mu.Lock()
		if x.closed {
			x.mu.Unlock()
			return ErrClosed
		}
		if busy := x.merging; busy != nil {
			x.mu.Unlock()
			x.mergeWaiters.Add(1)
			select {
			case <-busy:
			case <-ctx.Done():
			}
			x.mergeWaiters.Add(-1)
			continue
		}
		x.merging = make(chan struct{})
		x.mu.Unlock()
		err := merge()
		x.mu.Lock()
		x.endMerge()
		x.startMerging()
		x.mu.Unlock()
		return err
	}
	return ctx.Err()
}

// During ingestion the merge policy leaves many segments, so that chunks are seldom rewritten. But
// a search looks up each word in each segment's dictionary. So an idle index is compacted until
// each segment is idleMergeRatio times as large as all smaller ones together.
const (
	idleMergeRatio     = 4
	minIdleMergeChunks = 512 // a smaller index gains nothing
)

// These are the values of Index.idleState. An index that was only loaded is not compacted, or the
// work would be repeated after every load.
const (
	stateUnchanged = iota
	stateChanged
	stateSettling
	stateIdle
)

// tick is called every second. The second tick without a change starts idle compaction.
func (x *Index) tick() {
	if x.idleState.CompareAndSwap(stateChanged, stateSettling) ||
		!x.idleState.CompareAndSwap(stateSettling, stateIdle) {
		return
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	x.startMerging()
}

// NeedsCompaction reports whether idle compaction has segments to merge.
func (x *Index) NeedsCompaction() bool {
	return pickIdleMerge(x.View().residentSegments(), x.options.Memory.mergeBudget()) != nil
}

// CompactIdle waits for a running merge and then performs idle compaction immediately, for instance
// before a snapshot. Errors are those of [Index.Compact].
func (x *Index) CompactIdle(ctx context.Context) error {
	return x.runExclusive(ctx, func() error {
		if picked := pickIdleMerge(x.View().residentSegments(), x.options.Memory.mergeBudget()); picked != nil {
			return x.mergeOnce(ctx, picked)
		}
		return nil
	})
}

// pickIdleMerge returns the small segments that idle compaction merges, or nil if there are none.
// budget is as in [pickMerge].
func pickIdleMerge(segs []segView, budget int64) []segView {
	all := 0
	for i := range segs {
		all += segs[i].seg.Chunks()
	}
	if all < minIdleMergeChunks {
		return nil
	}
	bySize := slices.SortedStableFunc(slices.Values(segs), func(a, b segView) int {
		return cmp.Compare(a.seg.Chunks(), b.seg.Chunks())
	})
	n, smaller, bytes := 0, 0, int64(0)
	for i := range min(len(bySize), maxMergeSegments) {
		s := bySize[i].seg
		bytes += s.fixedBytes
		if bytes > budget || smaller+s.Chunks() > largeSegment {
			break
		}
		if i > 0 && s.Chunks() <= max(idleMergeRatio*smaller, smallSegment) {
			n = i + 1
		}
		smaller += s.Chunks()
	}
	if n == 0 {
		return nil
	}
	picked := bySize[:n]
	slices.SortStableFunc(picked, func(a, b segView) int { return cmp.Compare(a.base, b.base) })
	return picked
}
