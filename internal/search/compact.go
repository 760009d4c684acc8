package search

import (
	"cmp"
	"context"
	"math/bits"
	"slices"
)

// The policy: segments are grouped in tiers, each eight times as large as the one
// below; eight of a tier become one. So a segment is rewritten once per tier, and
// ten thousand documents that arrived one by one end in a few dozen segments. A
// segment of which a third is dead is rewritten by itself, which bounds how far
// document frequencies, counted with the dead, can be off. No merge makes more than
// the node's budget allows, so a large index stays in several segments.
const (
	tierWidth    = 8       // segments of one tier that start a merge
	mergeAtMost  = 128     // segments in one merge
	smallSegment = 16      // chunks; the lowest tier
	largeSegment = 1 << 18 // chunks that a merge makes at most
)

func tierOf(s *segView) int {
	live := s.seg.Chunks() - s.dead
	return (bits.Len(uint(live/smallSegment)) + 2) / 3
}

func mostlyDead(s *segView) bool {
	return s.dead*3 > s.seg.Chunks() || s.deadCount*3 > len(s.seg.docs) && s.seg.Chunks() == 0
}

// due returns the segments to merge next, nil when there is nothing to do.
func (x *Index) due() []segView {
	v := x.View()
	if v.Err() != nil {
		return nil
	}
	budget := x.options.Memory.mergeBudget()
	if picked := pickMerge(v.segs, budget); picked != nil || x.rest.Load() != resting {
		return picked
	}
	return pickTidy(v.segs, budget)
}

// pickMerge applies the policy. budget is in bytes, without the planes.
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
			if tierOf(&segs[i]) != tier || len(picked) == mergeAtMost {
				continue
			}
			s := segs[i].seg
			// One of more than half of what is allowed is done with: it could only grow by little.
			if max(chunks, s.Chunks())+s.Chunks() > largeSegment || max(bytes, s.fixed)+s.fixed > budget {
				continue
			}
			chunks, bytes = chunks+s.Chunks(), bytes+s.fixed
			picked = append(picked, segs[i])
		}
		if len(picked) > 1 {
			return picked
		}
	}
	for i := range segs {
		if mostlyDead(&segs[i]) {
			return segs[i : i+1 : i+1]
		}
	}
	return nil
}

// mergeLoop merges until nothing is left to merge or the index is closed.
func (x *Index) mergeLoop() {
	for {
		picked := x.due()
		if len(picked) > 0 {
			_ = x.mergeOnce(x.ctx, picked) // closed or unreadable: nothing is due then
		}
		x.mu.Lock()
		if x.ctx.Err() != nil || len(x.due()) == 0 {
			x.merged()
			x.mu.Unlock()
			return
		}
		x.mu.Unlock()
	}
}

// mergeOnce merges picked beside the running index, and puts the result in their place.
func (x *Index) mergeOnce(ctx context.Context, picked []segView) error {
	room := &lease{of: x.options.Memory}
	defer room.end()
	var bytes int64
	for i := range picked {
		bytes += picked[i].seg.fixed
	}
	if err := room.awaitTurn(ctx, bytes); err != nil {
		return err
	}
	merged, moved := mergeSegments(picked, room, func() bool { return ctx.Err() != nil || x.ctx.Err() != nil })
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.closed {
		return ErrClosed
	}
	if err := cmp.Or(ctx.Err(), (&View{segs: picked}).Err()); err != nil {
		return err
	}
	room.end() // or it would count twice
	x.replace(picked, merged, moved)
	return nil
}

// replace puts merged in the place of picked, with what has died in them or was described
// anew meanwhile. The caller holds mu.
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
			s := current[picked[i].seg] // nil: all of it has died
			switch {
			case to < 0:
			case s == nil || s.deadDocs.has(uint32(doc)):
				e.killAt(0, uint32(to))
			default:
				merged.say(uint32(to), s.seg.said[doc].Load())
			}
		}
	}
	x.publish(append(rest, e.segs...), now.revision)
}

// Compact waits for merges under way and then makes one segment of all, for
// instance before a snapshot. It returns [ErrClosed] after Close, or ctx's error.
func (x *Index) Compact(ctx context.Context) error {
	return x.alone(ctx, func() error {
		v := x.View()
		if len(v.segs) == 0 || len(v.segs) == 1 && v.segs[0].deadCount == 0 || v.chunks > MaxSegmentChunks {
			return nil
		}
		return x.mergeOnce(ctx, v.segs)
	})
}

// Purge rewrites the segments that have dead documents: later views and their snapshots have
// nothing of what was removed or replaced before the call. Errors are those of Compact.
func (x *Index) Purge(ctx context.Context) error {
	return x.alone(ctx, func() error {
		segs := slices.Clone(x.View().segs)
		for i := range segs {
			if segs[i].deadCount > 0 {
				if err := x.mergeOnce(ctx, segs[i:i+1]); err != nil {
					return err
				}
			}
			segs[i] = segView{} // so that only one at a time is in memory twice
		}
		return nil
	})
}

// alone waits for merges under way, and keeps others out while merge runs.
func (x *Index) alone(ctx context.Context, merge func() error) error {
	for ctx.Err() == nil {
		x.mu.Lock()
		if x.closed {
			x.mu.Unlock()
			return ErrClosed
		}
		if busy := x.merging; busy != nil {
			x.mu.Unlock()
			select {
			case <-busy:
			case <-ctx.Done():
			}
			continue
		}
		x.merging = make(chan struct{})
		x.mu.Unlock()
		err := merge()
		x.mu.Lock()
		x.merged()
		x.startMerging()
		x.mu.Unlock()
		return err
	}
	return ctx.Err()
}
