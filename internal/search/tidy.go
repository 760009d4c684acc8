package search

import (
	"cmp"
	"context"
	"slices"
)

// While documents come, merges leave many segments, so that each chunk is rewritten seldom.
// But a search looks for each word in each of them, and each has its own dictionary. So an index at
// rest is tidied, until each segment is tidyRatio times as large as all smaller ones together.
const (
	tidyRatio = 4
	tidyFrom  = 512 // chunks of an index; with fewer, nothing is gained
)

// How long an index has been left alone. One that was only loaded stays as it is: else it would be
// tidied anew after each load.
const (
	untouched = iota
	stirred
	pausing
	resting
)

// tick is called each second. The second one without a change has the index tidied.
func (x *Index) tick() {
	if x.rest.CompareAndSwap(stirred, pausing) || !x.rest.CompareAndSwap(pausing, resting) {
		return
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	x.startMerging()
}

// Untidy tells whether [Index.Tidy] has something to do.
func (x *Index) Untidy() bool { return pickTidy(x.View().segs, x.options.Memory.mergeBudget()) != nil }

// Tidy waits for merges under way, and does at once what would be done at rest, for instance before
// a snapshot. Errors are those of [Index.Compact].
func (x *Index) Tidy(ctx context.Context) error {
	return x.alone(ctx, func() error {
		if picked := pickTidy(x.View().segs, x.options.Memory.mergeBudget()); picked != nil {
			return x.mergeOnce(ctx, picked)
		}
		return nil
	})
}

// pickTidy returns the small segments that should be one, nil if there are none. budget is as in [pickMerge].
func pickTidy(segs []segView, budget int64) []segView {
	all := 0
	for i := range segs {
		all += segs[i].seg.Chunks()
	}
	if all < tidyFrom {
		return nil
	}
	bySize := slices.SortedStableFunc(slices.Values(segs), func(a, b segView) int { return cmp.Compare(a.seg.Chunks(), b.seg.Chunks()) })
	n, smaller, bytes := 0, 0, int64(0)
	for i := range min(len(bySize), mergeAtMost) {
		s := bySize[i].seg
		if bytes += s.fixed; bytes > budget || smaller+s.Chunks() > largeSegment {
			break
		}
		if i > 0 && s.Chunks() <= max(tidyRatio*smaller, smallSegment) {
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
