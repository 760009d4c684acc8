package cores

import (
	"runtime"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestSpareThreadsLastOnlyWhileTenantsCompete_B6(t *testing.T) {
	all := runtime.NumCPU()
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(all))

	for _, c := range []struct {
		setting string
		spare   int
	}{{"2", 0}, {"", spareThreads}} {
		t.Setenv("GOMAXPROCS", c.setting)
		synctest.Test(t, func(t *testing.T) {
			var isContended atomic.Bool
			go KeepSpareThreads(t.Context(), isContended.Load)

			for i, want := range []int{0, c.spare, 0} {
				isContended.Store(i == 1)
				time.Sleep(2 * checkEvery)
				if got := runtime.GOMAXPROCS(0) - Count(); got != want || Count() > all {
					t.Errorf("GOMAXPROCS=%s, step %d: %d cores and %d spare threads", c.setting, i, Count(), got)
				}
			}
		})
	}
}
