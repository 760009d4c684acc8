package search

import (
	"context"
	"log/slog"
	"math"
	"os"
	"sync"
	"sync/atomic"
	"time"
	"weak"

	"golang.org/x/sync/semaphore"
)

// Memory is the cap on what the indexes of a node hold together, with their merges and
// loads. [Memory.Run] enforces it. A nil Memory caps nothing.
type Memory struct {
	limit   int64
	scratch scratch
	merges  *semaphore.Weighted // of mergeBudget bytes
	wake    chan struct{}

	// Bytes of a plane that is worth a file, and of vectors that are scanned in full and
	// therefore stay in memory. Tests lower them.
	worthFile, scannedInFull int64

	held    atomic.Int64 // by indexes and leases
	garbage atomic.Int64 // what they let go of since memory was last given back
	changes atomic.Int64 // of held
	gaveWay atomic.Int64

	mu      sync.Mutex
	members map[*member]struct{}
}

// NewMemory makes a cap of limit bytes. Vectors that have no room go to files in dir.
func NewMemory(limit int64, dir string, log *slog.Logger) *Memory {
	m := &Memory{limit: limit, wake: make(chan struct{}, 1), members: make(map[*member]struct{}),
		worthFile: 512 << 10, scannedInFull: 16 << 20,
		scratch: scratch{dir: dir, log: log, open: make(map[*os.File]int64)}}
	m.merges = semaphore.NewWeighted(m.mergeBudget())
	return m
}

// MemoryStats tell how a [Memory] is used.
type MemoryStats struct {
	Limit   int64 // bytes
	Held    int64 // bytes in memory
	OnDisk  int64 // bytes of vectors in files
	Indexes int64
	GaveWay int64 // indexes that were closed to make room
}

// Stats reads the counters.
func (m *Memory) Stats() MemoryStats {
	if m == nil {
		return MemoryStats{}
	}
	indexes := len(m.residents())
	return MemoryStats{Limit: m.limit, Held: m.held.Load(), OnDisk: m.scratch.bytes(), Indexes: int64(indexes), GaveWay: m.gaveWay.Load()}
}

// smallMerge is the size in bytes up to which a merge waits for no other one.
const smallMerge = 4 << 20

// mergeBudget is how many bytes, rows of vectors aside, all larger merges make at a time.
func (m *Memory) mergeBudget() int64 {
	if m == nil {
		return math.MaxInt64
	}
	return max(m.limit/6, smallMerge)
}

func (m *Memory) add(bytes int64) {
	m.changes.Add(1)
	m.garbage.Add(max(0, -bytes))
	if m.held.Add(bytes) > m.limit && bytes > 0 {
		select {
		case m.wake <- struct{}{}:
		default:
		}
	}
}

// member is the account of an index. It does not keep the index alive: one whose owner
// ended while it was being loaded is closed by nobody.
type member struct {
	index weak.Pointer[Index]
	held  atomic.Int64
	used  atomic.Int64 // Unix nanoseconds
	asked atomic.Int64 // when it was last asked to give way
}

func (m *Memory) join(x *Index) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.member = &member{index: weak.Make(x)}
	x.Use()
	m.mu.Lock()
	m.members[x.member] = struct{}{}
	m.mu.Unlock()
	x.account()
}

func (m *Memory) leave(a *member) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if _, there := m.members[a]; there && a.asked.Load() > a.used.Load() {
		m.gaveWay.Add(1)
	}
	delete(m.members, a)
	m.add(-a.held.Swap(0))
}

// Use notes that the index is needed now: others give way before it.
func (x *Index) Use() {
	if x.member != nil {
		x.member.used.Store(time.Now().UnixNano())
	}
}

// account tells the node's memory what the index holds now. The caller holds mu.
func (x *Index) account() {
	switch m := x.options.Memory; {
	case m == nil:
	case x.closed:
		m.leave(x.member)
	default:
		held := x.View().bytes()
		m.add(held - x.member.held.Swap(held))
	}
}

// lease is what a merge or a load holds before an index has it. Without a Memory it counts nothing.
type lease struct {
	of   *Memory
	held int64
	turn int64 // of the budget of merges
}

// awaitTurn waits until the budget of merges has room for so many bytes, and takes them.
func (l *lease) awaitTurn(ctx context.Context, bytes int64) error {
	if l.of != nil && bytes > smallMerge {
		turn := min(bytes, l.of.mergeBudget())
		if err := l.of.merges.Acquire(ctx, turn); err != nil {
			return err
		}
		l.turn = turn
	}
	l.take(bytes)
	return nil
}

func (l *lease) take(bytes int64) {
	if l.of != nil {
		l.held += bytes
		l.of.add(bytes)
	}
}

// end is idempotent.
func (l *lease) end() {
	l.take(-l.held)
	if l.turn > 0 {
		l.of.merges.Release(l.turn)
		l.turn = 0
	}
}

// place finds room for a plane: a file, or memory if it returns nil.
func (l *lease) place(rows, stride int) *rowFile {
	bytes := int64(rows) * int64(stride)
	if m := l.of; m != nil && bytes >= m.worthFile && l.held+bytes > m.scannedInFull && !m.scratch.resting() && !m.fits(bytes) {
		if f, err := m.scratch.create(stride); err == nil {
			return f
		}
	}
	l.take(bytes)
	return nil
}

// writer begins a plane where there is room for it.
func (l *lease) writer(rows, stride int) *planeWriter {
	w := &planeWriter{stride: stride, file: l.place(rows, stride)}
	if w.file == nil {
		w.rows = make([]int8, 0, rows*stride)
	}
	return w
}
