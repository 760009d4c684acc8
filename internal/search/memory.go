package search

import (
	"context"
	"log/slog"
	"math"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"time"
	"weak"

	"golang.org/x/sync/semaphore"

	"granary.dev/granary/internal/fair"
	"granary.dev/granary/internal/search/blocks"
	"granary.dev/granary/internal/search/spill"
)

// Memory limits the total memory of a node's indexes, including their merges and loads.
// [Memory.Admit] keeps loads within the limit, and [Memory.Run] indexes that grow. A nil Memory has no limit.
type Memory struct {
	limit  int64
	disk   *spill.Store
	blocks *blocks.Cache
	log    *slog.Logger
	merges *semaphore.Weighted // of mergeBudget bytes
	wake   chan struct{}

	// minSpillBytes is the smallest plane that is spilled to disk. Up to pinnedScanBytes, an
	// index's vectors are scanned in full and therefore stay in memory. Tests lower both.
	minSpillBytes, pinnedScanBytes int64

	held      atomic.Int64 // by indexes and reservations
	garbage   atomic.Int64 // bytes released since memory was last returned to the OS
	changes   atomic.Int64 // counts changes of held
	evictions atomic.Int64

	mu      sync.Mutex
	indexes map[*indexUsage]struct{}

	admissions admissions
	history    loadHistory
}

// NewMemory returns a limit of the given bytes. Vectors that do not fit are spilled to files in dir.
func NewMemory(limit int64, dir string, log *slog.Logger) *Memory {
	m := &Memory{
		limit:           limit,
		wake:            make(chan struct{}, 1),
		indexes:         make(map[*indexUsage]struct{}),
		minSpillBytes:   512 << 10,
		pinnedScanBytes: 16 << 20,
		disk:            spill.NewStore(dir, log),
		log:             log,
	}
	m.blocks = blocks.NewCache(m.blockCapacity)
	m.admissions.gate = fair.New(fair.Config{Slots: 1})
	m.merges = semaphore.NewWeighted(m.mergeBudget())
	return m
}

// Blocks returns the cache of the indexes that are read in place. It is nil if m is.
func (m *Memory) Blocks() *blocks.Cache {
	if m == nil {
		return nil
	}
	return m.blocks
}

// blockCapacity gives the cache the memory that indexes leave, and at least its reserve.
func (m *Memory) blockCapacity() int64 { return max(m.limit-m.held.Load(), m.blockReserve()) }

// blockReserve is the part of the limit that cached blocks may take from indexes. Without it, indexes that fill the
// memory would leave none.
func (m *Memory) blockReserve() int64 { return m.limit / 8 }

// MemoryStats are the counters of a [Memory].
type MemoryStats struct {
	Limit     int64 // bytes
	Held      int64 // bytes in memory
	Idle      int64 // the part of Held that has not been used for five minutes
	OnDisk    int64 // bytes of vectors in files
	Indexes   int64
	Evictions int64 // indexes evicted to free memory

	Blocks                 int64 // the part of Held that is cached blocks
	BlockHits, BlockMisses int64 // blocks that searches found in that cache, and read from the store

	Reloads       int64 // loads of indexes that were evicted while in use, and loads that were refused
	RecentReloads int64 // those of the last minute
}

// IsThrashing reports whether the indexes that are in use keep evicting each other.
func (s MemoryStats) IsThrashing() bool { return s.RecentReloads >= thrashingReloads }

// longIdle is the time after which a small index is unloaded by default.
const longIdle = 5 * time.Minute

// Stats reads the counters.
func (m *Memory) Stats() MemoryStats {
	if m == nil {
		return MemoryStats{}
	}

	indexes, idle := m.residents(), int64(0)
	for _, r := range indexes {
		if r.idle >= longIdle {
			idle += r.usage.held.Load() + r.View().cachedBytes()
		}
	}

	reloads, recent := m.history.countReloads()
	cached := m.blocks.Bytes()
	hits, misses := m.blocks.Counts()
	return MemoryStats{
		Limit:     m.limit,
		Held:      m.held.Load() + cached,
		Idle:      idle,
		OnDisk:    m.disk.Bytes(),
		Indexes:   int64(len(indexes)),
		Evictions: m.evictions.Load(),

		Blocks:      cached,
		BlockHits:   hits,
		BlockMisses: misses,

		Reloads:       reloads,
		RecentReloads: recent,
	}
}

// Sizes of merges in bytes, excluding vector planes.
const (
	smallMerge = 4 << 20  // up to this, a merge does not wait for others
	largeMerge = 96 << 20 // above this, the node first returns its garbage to the OS
)

// mergeBudget returns how many bytes all larger merges may build at a time, excluding vector planes.
func (m *Memory) mergeBudget() int64 {
	if m == nil {
		return math.MaxInt64
	}
	return max(m.limit/6, smallMerge)
}

func (m *Memory) add(bytes int64) {
	m.changes.Add(1)
	m.garbage.Add(max(0, -bytes))
	if m.held.Add(bytes)+m.blocks.Bytes() > m.limit && bytes > 0 {
		select {
		case m.wake <- struct{}{}:
		default:
		}
	}
}

// indexUsage is the memory account of an index. Its pointer is weak, because nobody closes an
// index whose owner stopped while it was loading.
type indexUsage struct {
	index          weak.Pointer[Index]
	owner          Owner
	created        time.Time
	held           atomic.Int64
	needed         atomic.Int64 // the part of held that can be neither spilled nor unloaded
	chunks         atomic.Int64
	lastUsed       atomic.Int64 // Unix nanoseconds
	evictRequested atomic.Int64 // when eviction was last requested, in Unix nanoseconds
}

func (m *Memory) register(x *Index) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.usage = &indexUsage{index: weak.Make(x), owner: x.options.Owner, created: time.Now()}
	x.Touch()
	m.mu.Lock()
	m.indexes[x.usage] = struct{}{}
	m.mu.Unlock()
	x.updateUsage()
}

func (m *Memory) unregister(a *indexUsage) {
	m.mu.Lock()
	defer m.mu.Unlock()

	requested := a.evictRequested.Load()
	isEviction := requested > a.lastUsed.Load() || time.Since(time.Unix(0, requested)) < evictionRetry
	if _, there := m.indexes[a]; there && isEviction {
		m.evictions.Add(1)
		m.history.recordEviction(a)
	}
	delete(m.indexes, a)
	m.add(-a.held.Swap(0))
}

// Touch marks the index as recently used, so that others are evicted first.
func (x *Index) Touch() {
	if x.usage != nil {
		x.usage.lastUsed.Store(time.Now().UnixNano())
	}
}

// updateUsage reports the index's current size to the node's Memory. The caller holds mu.
func (x *Index) updateUsage() {
	switch m := x.options.Memory; {
	case m == nil:
	case x.closed:
		m.unregister(x.usage)
	default:
		v := x.View()
		held := v.bytes()
		x.usage.needed.Store(held - max(m.spillableBytes(v), x.unloadableBytes(v)))
		x.usage.chunks.Store(int64(v.Chunks()))
		m.add(held - x.usage.held.Swap(held))
	}
}

// reservation is the memory that a merge or a load holds before an index owns it. Without a Memory
// it counts nothing.
type reservation struct {
	memory *Memory
	held   int64
	budget int64 // bytes held of the merge budget
}

// acquireMergeBudget waits until the merge budget allows bytes, and reserves them.
func (l *reservation) acquireMergeBudget(ctx context.Context, bytes int64) error {
	if l.memory != nil && bytes > smallMerge {
		budget := min(bytes, l.memory.mergeBudget())
		if err := l.memory.merges.Acquire(ctx, budget); err != nil {
			return err
		}
		l.budget = budget
	}
	if bytes > largeMerge { // its arrays do not fit in the gaps that smaller ones have left
		debug.FreeOSMemory()
	}
	l.add(bytes)
	return nil
}

// isAwaited reports whether another merge waits for the budget of which this reservation holds a part.
func (l *reservation) isAwaited() bool {
	return l.budget > 0 && !l.memory.merges.TryAcquire(0) // a semaphore lets nobody overtake its waiters
}

func (l *reservation) add(bytes int64) {
	if l.memory != nil {
		l.held += bytes
		l.memory.add(bytes)
	}
}

// release frees the reservation. It is idempotent.
func (l *reservation) release() {
	l.add(-l.held)
	if l.budget > 0 {
		l.memory.merges.Release(l.budget)
		l.budget = 0
	}
}

// reservePlane returns a file for a plane that does not fit in memory. Otherwise it reserves the
// memory and returns nil.
func (l *reservation) reservePlane(rows, stride int) *spill.File {
	bytes := int64(rows) * int64(stride)
	if m := l.memory; m != nil && bytes >= m.minSpillBytes && l.held+bytes > m.pinnedScanBytes &&
		!m.disk.FailedRecently() &&
		!m.fits(bytes) {
		if f, err := m.disk.Create(stride); err == nil {
			return f
		}
	}
	l.add(bytes)
	return nil
}

// writer starts a plane in memory or in a file, as reservePlane decides.
func (l *reservation) writer(rows, stride int) *planeWriter {
	w := &planeWriter{stride: stride, file: l.reservePlane(rows, stride)}
	if w.file == nil {
		w.rows = make([]int8, 0, rows*stride)
	}
	return w
}
