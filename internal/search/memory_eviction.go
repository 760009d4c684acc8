package search

import (
	"cmp"
	"context"
	"runtime"
	"runtime/debug"
	"slices"
	"time"

	"granary.dev/granary/internal/pipeline"
)

const (
	coldAfter       = 30 * time.Second      // an index idle this long is evicted before any vectors are spilled
	evictionTimeout = 2 * time.Second       // how long after a request the index's memory counts as about to be freed
	evictionRetry   = 5 * time.Second       // between eviction requests to an index that declines
	reclaimPause    = 20 * time.Millisecond // between two rounds of reclaim
	warnAfter       = 30                    // seconds above the limit
	// minGarbageToFree is how many bytes of garbage justify a forced collection.
	minGarbageToFree = 32 << 20
)

// Run enforces the limit and triggers the compaction of idle indexes until ctx ends. It then
// closes the spill files. shrink, if not nil, is called when heavy work has ended, so that other
// components can release memory too.
func (m *Memory) Run(ctx context.Context, shrink func(context.Context)) {
	defer m.disk.Close()
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	var changes, above int64
	wasThrashing := false
	for {
		select {
		case <-ctx.Done():
			return
		case <-m.wake:
			m.reclaim(ctx)
			time.Sleep(reclaimPause) // while above the limit, every index change wakes this loop
		case <-tick.C:
			m.countGrowth()
			m.reclaim(ctx)
			for _, r := range m.residents() {
				r.tick()
				if r.idle < coldAfter {
					r.loadIfBusy()
				}
			}
			above++
			if m.excess() <= 0 {
				above = 0
			}
			if above == warnAfter {
				m.log.Warn("the active indexes exceed memory.indexes", "bytes", m.held.Load(), "limit", m.limit)
			}
			wasThrashing = m.logThrashing(wasThrashing)
			if changes == m.changes.Load() {
				m.freeOSMemory(ctx, shrink)
			}
			changes = m.changes.Load()
		}
	}
}

// countGrowth charges the indexes for what searches have built since their last change: columns, sort orders and
// caches. An index that is only read would otherwise grow unnoticed.
func (m *Memory) countGrowth() {
	for _, r := range m.residents() {
		if r.idle < workingSetWindow && r.View().bytes() != r.usage.held.Load() {
			r.mu.Lock()
			r.updateUsage()
			r.mu.Unlock()
		}
	}
}

// logThrashing warns when thrashing begins, and reports whether it goes on.
func (m *Memory) logThrashing(wasThrashing bool) bool {
	_, reloads := m.history.countReloads()
	isThrashing := reloads >= thrashingReloads
	if isThrashing && !wasThrashing {
		m.log.Warn("the indexes are thrashing; raise memory.indexes or add nodes", "limit", m.limit)
	}
	return isThrashing
}

// freeOSMemory returns the garbage of merges and closed indexes to the OS, including their spill
// files. An idle process would otherwise keep it for minutes.
func (m *Memory) freeOSMemory(ctx context.Context, shrink func(context.Context)) {
	if m.garbage.Load() < max(minGarbageToFree, m.held.Load()/4) {
		return
	}
	m.garbage.Store(0)
	if shrink != nil {
		shrink(ctx)
	}
	runtime.GC() // objects in a sync.Pool survive one collection
	debug.FreeOSMemory()
}

// AddGarbage records bytes that were allocated temporarily, such as those of a snapshot.
func (m *Memory) AddGarbage(bytes int64) {
	if m != nil {
		m.garbage.Add(bytes)
	}
}

// excess returns how much indexes have to give up. Cached blocks beyond their reserve give way by themselves.
func (m *Memory) excess() int64 {
	return m.held.Load() + min(m.blocks.Bytes(), m.blockReserve()) - m.limit
}

// resident is an open index with its idle time.
type resident struct {
	*Index
	idle time.Duration
}

func (m *Memory) residents() []resident {
	m.mu.Lock()
	defer m.mu.Unlock()
	out, now := make([]resident, 0, len(m.indexes)), time.Now().UnixNano()
	for a := range m.indexes {
		if x := a.index.Value(); x != nil {
			out = append(out, resident{x, time.Duration(now - a.lastUsed.Load())})
			continue
		}
		delete(m.indexes, a)
		m.add(-a.held.Swap(0))
	}
	return out
}

// fits reports whether bytes more stay within the limit once cold indexes are evicted.
func (m *Memory) fits(bytes int64) bool {
	if m.excess()+bytes <= 0 {
		return true
	}
	for _, r := range m.residents() {
		if r.idle >= coldAfter && r.holder.Load().evict != nil && r.sinceEvictRequest() >= evictionRetry {
			bytes -= r.usage.held.Load()
		}
	}
	return m.excess()+bytes <= 0
}

func (r resident) sinceEvictRequest() time.Duration {
	return time.Since(time.Unix(0, r.usage.evictRequested.Load()))
}

// reclaim frees memory, least harmful step first: it drops cached blocks, evicts replicas and cold indexes, unloads
// indexes that can be read in place, spills vectors, and then evicts other indexes. The most recently used index stays,
// however large it is.
func (m *Memory) reclaim(ctx context.Context) {
	m.blocks.Trim()
	if m.excess() <= 0 {
		return
	}
	all := m.residents()
	slices.SortFunc(all, func(a, b resident) int { return cmp.Compare(b.idle, a.idle) })
	if m.reclaimReplicas(ctx, all) {
		return
	}

	others := all[:max(0, len(all)-1)]
	if m.hasReservations(all) {
		others = all // make room for an index that is loading
	}
	pending := m.evictCold(others, m.lastOversized(all))
	pending += m.unload(all, pending)
	for _, scanned := range []bool{false, true} {
		for _, r := range all {
			if m.excess() <= pending {
				return
			}
			if r.sinceEvictRequest() >= evictionTimeout {
				m.spill(ctx, r.Index, scanned, pending)
			}
		}
	}
	m.evictOverLimit()
}

// lastOversized returns the most recently used index that has nearly all of the limit or more, or nil. It would stay
// if it were alone, and small neighbors do not change that.
func (m *Memory) lastOversized(oldestFirst []resident) *Index {
	for _, r := range slices.Backward(oldestFirst) {
		if r.usage.needed.Load() > m.maxCharge() {
			return r.Index
		}
	}
	return nil
}

// hasReservations reports whether more memory is held than these indexes account for.
func (m *Memory) hasReservations(all []resident) bool {
	held := m.held.Load()
	for _, r := range all {
		held -= r.usage.held.Load()
	}
	return held > 0
}

// evictCold asks as many cold indexes as needed to close, with one exception. It returns the bytes that are about to be
// freed.
func (m *Memory) evictCold(oldestFirst []resident, except *Index) (pending int64) {
	for _, r := range oldestFirst {
		if r.idle < coldAfter || m.excess() <= pending {
			break
		}
		if r.Index != except && r.holder.Load().evict != nil && r.sinceEvictRequest() >= evictionRetry {
			r.usage.evictRequested.Store(time.Now().UnixNano())
			r.holder.Load().evict(r.Index)
		}
		if r.sinceEvictRequest() < evictionTimeout {
			pending += r.usage.held.Load()
		}
	}
	return pending
}

// unload has indexes give up what their shards have, until the excess over the limit is at most spare bytes. It returns
// the bytes that are about to be freed.
func (m *Memory) unload(oldestFirst []resident, spare int64) (pending int64) {
	for _, r := range oldestFirst {
		if r.residency.isUnloading.Load() {
			pending += r.usage.held.Load()
		}
	}

	for _, r := range oldestFirst {
		bytes := r.unloadableBytes(r.View())
		isLeaving := r.sinceEvictRequest() < evictionTimeout
		if m.excess() > spare+pending && bytes >= m.minSpillBytes && !isLeaving && !r.residency.isUnloading.Load() {
			r.startUnload()
			pending += bytes
		}
	}
	return pending
}

// spill moves planes of an index to files, the largest first, until the excess over the limit is
// at most spare bytes.
func (m *Memory) spill(ctx context.Context, x *Index, scanned bool, spare int64) {
	planes, bytes := x.View().planes(scanned)
	if scanned && bytes <= m.pinnedScanBytes {
		return
	}
	slices.SortFunc(planes, func(a, b *plane) int { return len(b.resident()) - len(a.resident()) })
	for _, p := range planes {
		if m.excess() <= spare || int64(len(p.resident())) < m.minSpillBytes || ctx.Err() != nil ||
			m.disk.FailedRecently() ||
			p.spillTo(m.disk) != nil {
			return
		}
		x.mu.Lock()
		x.updateUsage()
		x.mu.Unlock()
	}
}

// spillableBytes returns how much memory spill could free.
func (m *Memory) spillableBytes(v *View) (spillable int64) {
	for _, scanned := range []bool{false, true} {
		planes, bytes := v.planes(scanned)
		if scanned && bytes <= m.pinnedScanBytes {
			continue
		}

		for _, p := range planes {
			if size := int64(len(p.resident())); size >= m.minSpillBytes {
				spillable += size
			}
		}
	}
	return spillable
}

// planes lists either the planes that searches scan or those used only for scoring. It also
// returns their total size, in memory or on disk.
func (v *View) planes(scanned bool) (out []*plane, bytes int64) {
	for i := range v.segs {
		for j := range v.segs[i].seg.vectors {
			set := &v.segs[i].seg.vectors[j]
			for _, p := range []*plane{set.high, set.low} {
				if p != nil && p.reader == nil && scanned == (p == set.high && set.space != pipeline.SpaceRescoring) {
					out, bytes = append(out, p), bytes+int64(len(set.chunks)*p.stride)
				}
			}
		}
	}
	return out, bytes
}
