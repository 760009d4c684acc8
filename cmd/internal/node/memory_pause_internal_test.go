package node

import (
	"math"
	"runtime/metrics"
	"testing"
	"time"
)

func collectorPercent() uint64 {
	sample := []metrics.Sample{{Name: "/gc/gogc:percent"}}
	metrics.Read(sample)
	return sample[0].Value.Uint64()
}

func awaitCollector() {
	for lastPause.Load() == math.MaxInt64 {
		time.Sleep(10 * time.Millisecond)
	}
}

// Loads that follow each other do not keep the collector from running.
func TestTheCollectorPausesOnceAndGoesOnAsItWasSet(t *testing.T) {
	awaitCollector()
	lastPause.Store(0)
	set, began := collectorPercent(), time.Now()
	pauseCollector()
	pauseCollector()
	if during := collectorPercent(); during != math.MaxUint64 && time.Since(began) < collectorPause {
		t.Errorf("the collector runs at %d %% during its pause", during)
	}
	awaitCollector()
	pauseCollector()
	if after := collectorPercent(); after != set && time.Since(began) < collectorRuns {
		t.Errorf("the collector runs at %d %%, and was set to %d %%", after, set)
	}
}
