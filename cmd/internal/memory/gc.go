package memory

import (
	"context"
	"math"
	"os"
	"runtime/debug"
	"runtime/metrics"
	"sync/atomic"
	"time"

	"granary.dev/granary/internal/ctxtime"
)

const (
	smallHeap = 128 << 20 // bytes

	// A pause ends after this time, or once this much has been allocated. That is enough to activate a knowledge base
	// of a million chunks and search it, also on a slow processor.
	maxPause      = 2 * time.Second
	maxPauseBytes = 256 << 20

	pausePoll        = 50 * time.Millisecond // a load allocates at most about 50 MB in this time
	minPauseInterval = 10 * time.Second      // at least, between two pauses
)

// collector controls the process's garbage collector.
var collector = pausableGC{setPercent: debug.SetGCPercent, allocated: allocatedBytes}

type pausableGC struct {
	setPercent func(int) int
	allocated  func() uint64
	ended      atomic.Int64 // the last pause, in Unix nanoseconds; the far future while it lasts
}

// allocatedBytes returns all that the process has ever allocated on the heap.
func allocatedBytes() uint64 {
	total := []metrics.Sample{{Name: "/gc/heap/allocs:bytes"}}
	metrics.Read(total)
	return total[0].Value.Uint64()
}

// PauseGCForLoad suspends garbage collection while a large knowledge base is loaded for a waiting request. The
// collector would run each time that a small heap doubles, free almost nothing, and take a third of the time.
// A large heap does not double, and suspending it would wait for its long cycle.
func PauseGCForLoad() {
	live := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
	metrics.Read(live)
	if live[0].Value.Uint64() < smallHeap {
		collector.pause()
	}
}

// pause stops collections for a moment, unless GOMEMLIMIT is reached.
func (c *pausableGC) pause() {
	ended := c.ended.Load()
	if time.Now().UnixNano()-ended < int64(minPauseInterval) || !c.ended.CompareAndSwap(ended, math.MaxInt64) {
		return
	}
	percent, deadline, limit := c.setPercent(-1), time.Now().Add(maxPause), c.allocated()+maxPauseBytes

	var endIfDue func()
	endIfDue = func() {
		if time.Now().Before(deadline) && c.allocated() < limit {
			time.AfterFunc(pausePoll, endIfDue)
			return
		}

		c.setPercent(percent)
		c.ended.Store(time.Now().UnixNano())
	}
	time.AfterFunc(pausePoll, endIfDue)
}

// minHeapGrowth is how many bytes a large heap may grow by between two collections, at least.
const minHeapGrowth = 256 << 20

// gcPercent lets a large heap grow by its part that has pointers, because only that part makes a collection expensive.
// Go's default would reserve as much again for vectors, postings and packed documents.
func gcPercent(live, withPointers uint64) int {
	return int(min(100, max(20, 100*max(minHeapGrowth, withPointers)/max(1, live))))
}

// PaceCollector applies gcPercent until ctx ends. GOGC wins, as in any Go program.
func PaceCollector(ctx context.Context) {
	heap := []metrics.Sample{{Name: "/gc/heap/live:bytes"}, {Name: "/gc/scan/heap:bytes"}}
	for percent := 100; os.Getenv("GOGC") == "" && ctxtime.Sleep(ctx, time.Second) == nil; {
		metrics.Read(heap)
		if next := gcPercent(heap[0].Value.Uint64(), heap[1].Value.Uint64()); next != percent {
			percent = next
			collector.setPercent(percent)
		}
	}
}
