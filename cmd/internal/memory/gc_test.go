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
		var allocated atomic.Uint64
		c := pausableGC{setPercent: func(p int) int { return int(percent.Swap(int64(p))) }, allocated: allocated.Load}
		for i, load := range []struct {
			after time.Duration
			want  int64
		}{{0, paused}, {maxPause / 2, paused}, {maxPause / 2, set}, {minPauseInterval - 1, set}, {1, paused}, {maxPause, set}} {
			time.Sleep(load.after)
			synctest.Wait()
			if c.pause(); percent.Load() != load.want {
				t.Errorf("after load %d the collector runs at %d %%, want %d", i, percent.Load(), load.want)
			}
		}

		time.Sleep(minPauseInterval)
		c.pause()
		allocated.Add(maxPauseBytes)
		time.Sleep(pausePoll)
		if synctest.Wait(); percent.Load() != set {
			t.Error("the pause lasts although the load has allocated its limit")
		}
	})
}
