package search

import (
	"cmp"
	"context"
	"slices"
)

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
	if x.idleState.CompareAndSwap(stateChanged, stateSettling) || !x.idleState.CompareAndSwap(stateSettling, stateIdle) {
		return
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	x.startMerging()
}

// NeedsCompaction reports whether idle compaction has segments to merge.
func (x *Index) NeedsCompaction() bool {
	return pickIdleMerge(x.View().segs, x.options.Memory.mergeBudget()) != nil
}

// CompactIdle waits for a running merge and then performs idle compaction immediately, for instance
// before a snapshot. Errors are those of [Index.Compact].
func (x *Index) CompactIdle(ctx context.Context) error {
	return x.runExclusive(ctx, func() error {
		if picked := pickIdleMerge(x.View().segs, x.options.Memory.mergeBudget()); picked != nil {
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
	bySize := slices.SortedStableFunc(slices.Values(segs), func(a, b segView) int { return cmp.Compare(a.seg.Chunks(), b.seg.Chunks()) })
	n, smaller, bytes := 0, 0, int64(0)
	for i := range min(len(bySize), maxMergeSegments) {
		s := bySize[i].seg
		if bytes += s.fixedBytes; bytes > budget || smaller+s.Chunks() > largeSegment {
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
