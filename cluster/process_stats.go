package cluster

import (
	"context"
	"math"
	"runtime"
	"sync/atomic"
	"time"
)

const (
	sampleInterval = time.Second
	// loadWindow is the period over which load is averaged. It is long enough that a burst moves no tenant.
	loadWindow = 15 * time.Second
)

// processStats measures the load and health of this process.
type processStats struct {
	loadBits     atomic.Uint64 // float64: average CPU utilization
	sick         atomic.Bool
	wasUnhealthy bool // at the last check
}

// load returns the utilization of the CPUs available to this process, from 0 to 1, averaged over some seconds.
func (v *processStats) load() float64 { return math.Float64frombits(v.loadBits.Load()) }

func (v *processStats) healthy() bool { return !v.sick.Load() }

// observeHealth records a health check. The node is unhealthy after two failed checks in a row, so a briefly lapsed
// lease moves no tenant.
func (v *processStats) observeHealth(wrong bool) {
	v.sick.Store(wrong && v.wasUnhealthy)
	v.wasUnhealthy = wrong
}

func (v *processStats) run(ctx context.Context) {
	t := time.NewTicker(sampleInterval)
	defer t.Stop()
	at, used := time.Now(), CPUTime()
	for {
		select {
		case <-ctx.Done():
			return
		case now := <-t.C:
			u := CPUTime()
			v.sample(now.Sub(at), u-used)
			at, used = now, u
		}
	}
}

// sample adds one interval to the average.
func (v *processStats) sample(took, used time.Duration) {
	if took <= 0 {
		return
	}
	now := float64(used) / float64(took) / float64(runtime.GOMAXPROCS(0))
	weight := 1 - math.Exp(-took.Seconds()/loadWindow.Seconds())
	v.loadBits.Store(math.Float64bits(v.load() + weight*(now-v.load())))
}
