package node

import (
	"math"
	"runtime/debug"
	"runtime/metrics"
	"sync/atomic"
	"time"
)

const (
	youngHeap      = 128 << 20              // bytes
	collectorPause = 300 * time.Millisecond // no load makes more than some 300 MB in this time
	collectorRuns  = 10 * time.Second       // at least, between two pauses
)

// lastPause is of the process, as the collector is: when it ended, in Unix nanoseconds; the far future while it lasts.
var lastPause atomic.Int64

// growing is for when a large knowledge base is loaded for somebody who waits. Go's collector
// would run each time that the heap of a young process doubles, find next to nothing, and take a
// third of the time. A large heap does not double, and a pause would wait for its long cycle.
func growing() {
	live := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
	if metrics.Read(live); live[0].Value.Uint64() < youngHeap {
		pauseCollector()
	}
}

// pauseCollector stops it for a moment, unless GOMEMLIMIT is reached.
func pauseCollector() {
	last, now := lastPause.Load(), time.Now().UnixNano()
	if now-last < int64(collectorRuns) || !lastPause.CompareAndSwap(last, math.MaxInt64) {
		return
	}
	percent := debug.SetGCPercent(-1)
	time.AfterFunc(collectorPause, func() {
		debug.SetGCPercent(percent)
		lastPause.Store(time.Now().UnixNano())
	})
}
