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
	smallHeap        = 128 << 20              // bytes
	collectorPause   = 300 * time.Millisecond // a load allocates at most about 300 MB in this time
	minPauseInterval = 10 * time.Second       // at least, between two pauses
)

// collector controls the process's garbage collector.
var collector = pausableGC{setPercent: debug.SetGCPercent}

type pausableGC struct {
	setPercent func(int) int
	ended      atomic.Int64 // the last pause, in Unix nanoseconds; the far future while it lasts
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
	percent := c.setPercent(-1)
	time.AfterFunc(collectorPause, func() {
		c.setPercent(percent)
		c.ended.Store(time.Now().UnixNano())
	})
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
