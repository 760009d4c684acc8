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
	coldAfter  = 30 * time.Second      // without use: the index goes before anybody's vectors go to disk
	inUseFor   = time.Second           // after a use: the index is not asked to go
	leavesIn   = 2 * time.Second       // after it was asked, its room is counted on
	askedEvery = 10 * time.Second      // if it stays
	reliefRest = 20 * time.Millisecond // between two rounds
	warnAfter  = 30                    // seconds above the cap
	// worthReturning is how many bytes of garbage are worth a collection out of turn.
	worthReturning = 32 << 20
)

// Run keeps the indexes within the cap, and has those at rest tidied, until ctx ends, and then closes
// their files. shrink is called when much work has come to rest, for others to give memory back,
// too; it may be nil.
func (m *Memory) Run(ctx context.Context, shrink func(context.Context)) {
	defer m.scratch.closeAll()
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	var changes, above int64
	for {
		select {
		case <-ctx.Done():
			return
		case <-m.wake:
			m.relieve(ctx)
			time.Sleep(reliefRest) // while nothing helps, each change of an index calls
		case <-tick.C:
			m.relieve(ctx)
			for _, r := range m.residents() {
				r.tick()
			}
			if above++; m.excess() <= 0 {
				above = 0
			}
			if above == warnAfter {
				m.scratch.log.Warn("the active indexes exceed memory.indexes", "bytes", m.held.Load(), "limit", m.limit)
			}
			if changes == m.changes.Load() {
				m.giveBack(ctx, shrink)
			}
			changes = m.changes.Load()
		}
	}
}

// giveBack returns to the system what merges and closed indexes have left, their files too.
// A process that has gone quiet would keep it for minutes.
func (m *Memory) giveBack(ctx context.Context, shrink func(context.Context)) {
	if m.garbage.Load() < max(worthReturning, m.held.Load()/4) {
		return
	}
	m.garbage.Store(0)
	if shrink != nil {
		shrink(ctx)
	}
	runtime.GC() // what lies in pools outlives one collection
	debug.FreeOSMemory()
}

// Passed notes that so many bytes went through memory, as those of a snapshot do.
func (m *Memory) Passed(bytes int64) {
	if m != nil {
		m.garbage.Add(bytes)
	}
}

func (m *Memory) excess() int64 { return m.held.Load() - m.limit }

// resident is an open index, and how long nobody has used it.
type resident struct {
	*Index
	idle time.Duration
}

func (m *Memory) residents() []resident {
	m.mu.Lock()
	defer m.mu.Unlock()
	out, now := make([]resident, 0, len(m.members)), time.Now().UnixNano()
	for a := range m.members {
		if x := a.index.Value(); x != nil {
			out = append(out, resident{x, time.Duration(now - a.used.Load())})
			continue
		}
		delete(m.members, a)
		m.add(-a.held.Swap(0))
	}
	return out
}

// fits tells whether so many bytes have room, once cold indexes have given way.
func (m *Memory) fits(bytes int64) bool {
	if m.excess()+bytes <= 0 {
		return true
	}
	for _, r := range m.residents() {
		if r.idle >= coldAfter && r.options.GiveWay != nil && r.sinceAsked() >= askedEvery {
			bytes -= r.member.held.Load()
		}
	}
	return m.excess()+bytes <= 0
}

func (r resident) sinceAsked() time.Duration { return time.Since(time.Unix(0, r.member.asked.Load())) }

// relieve makes room, by what hurts least first. The index that was used last stays, however large.
func (m *Memory) relieve(ctx context.Context) {
	if m.excess() <= 0 {
		return
	}
	all := m.residents()
	slices.SortFunc(all, func(a, b resident) int { return cmp.Compare(b.idle, a.idle) })
	others := all[:max(0, len(all)-1)]
	if m.leased(all) {
		others = all // for one that is being loaded
	}
	leaving := m.ask(others, coldAfter)
	for _, scanned := range []bool{false, true} {
		for _, r := range all {
			if m.excess() <= leaving {
				return
			}
			if r.sinceAsked() >= leavesIn {
				m.moveOut(ctx, r.Index, scanned, leaving)
			}
		}
	}
	m.ask(all[:max(0, len(all)-1)], inUseFor)
}

// leased tells whether more is held than these indexes have.
func (m *Memory) leased(all []resident) bool {
	held := m.held.Load()
	for _, r := range all {
		held -= r.member.held.Load()
	}
	return held > 0
}

// ask has as many indexes give way as are needed, of those that have been idle for so long.
// It returns the bytes that are about to be free.
func (m *Memory) ask(oldestFirst []resident, idle time.Duration) (leaving int64) {
	for _, r := range oldestFirst {
		if r.idle < idle || m.excess() <= leaving {
			break
		}
		if r.options.GiveWay != nil && r.sinceAsked() >= askedEvery {
			r.member.asked.Store(time.Now().UnixNano())
			r.options.GiveWay(r.Index)
		}
		if r.sinceAsked() < leavesIn {
			leaving += r.member.held.Load()
		}
	}
	return leaving
}

// moveOut puts planes of an index into files, the largest first, until no more than spare
// bytes are too many.
func (m *Memory) moveOut(ctx context.Context, x *Index, scanned bool, spare int64) {
	planes, bytes := x.View().planes(scanned)
	if scanned && bytes <= m.scannedInFull {
		return
	}
	slices.SortFunc(planes, func(a, b *plane) int { return len(b.resident()) - len(a.resident()) })
	for _, p := range planes {
		if m.excess() <= spare || int64(len(p.resident())) < m.worthFile || ctx.Err() != nil || m.scratch.resting() || p.moveTo(&m.scratch) != nil {
			return
		}
		x.mu.Lock()
		x.account()
		x.mu.Unlock()
	}
}

// planes lists those in which searches look for candidates, or those that only score them,
// with their bytes, wherever these are.
func (v *View) planes(scanned bool) (out []*plane, bytes int64) {
	for i := range v.segs {
		for j := range v.segs[i].seg.vectors {
			set := &v.segs[i].seg.vectors[j]
			for _, p := range []*plane{set.high, set.low} {
				if p != nil && scanned == (p == set.high && set.space != pipeline.SpaceSecond) {
					out, bytes = append(out, p), bytes+int64(len(set.chunks)*p.stride)
				}
			}
		}
	}
	return out, bytes
}
