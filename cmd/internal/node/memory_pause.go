package node

import (
	"math"
	"runtime/debug"
	"sync/atomic"
	"time"
)

const (
	collectorPause = 300 * time.Millisecond // no load makes more than some 300 MB in this time
	collectorRuns  = 10 * time.Second       // at least, between two pauses
)

// lastPause is of the process, as the collector is: when it ended, in Unix nanoseconds; the far future while it lasts.
var lastPause atomic.Int64

// pauseCollector is for when a large knowledge base is loaded for somebody who waits. Go's collector
// would run each time that the heap of a young process doubles, find next to nothing, and take a
// third of the time. So it pauses for a moment, unless GOMEMLIMIT is reached.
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
