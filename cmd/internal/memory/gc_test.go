package memory

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// Loads that follow each other do not keep the collector from running.
func TestTheCollectorPausesOnceAndGoesOnAsItWasSet(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const set, paused = 80, -1
		var percent atomic.Int64
		percent.Store(set)
		c := pausableGC{setPercent: func(p int) int { return int(percent.Swap(int64(p))) }}
		for i, load := range []struct {
			after time.Duration
			want  int64
		}{{0, paused}, {collectorPause / 2, paused}, {collectorPause / 2, set}, {minPauseInterval - 1, set}, {1, paused}, {collectorPause, set}} {
			time.Sleep(load.after)
			synctest.Wait()
			if c.pause(); percent.Load() != load.want {
				t.Errorf("after load %d the collector runs at %d %%, want %d", i, percent.Load(), load.want)
			}
		}
	})
}
