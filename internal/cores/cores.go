// Package cores counts the cores of this process, and gives it spare threads while tenants compete for them.
//
// Go runs as many goroutines at a time as there are cores, each for 10 ms or more, and rarely polls the network while
// all are busy. An import keeps them busy even with one processing slot, because its knowledge base's mailbox, the
// store's writer and the garbage collector work beside that slot. Another tenant's request then waits at each hand-over
// between goroutines. With spare threads the kernel decides instead, and it prefers a thread that has just woken up.
package cores

import (
	"context"
	"os"
	"runtime"
	"sync"
	"time"

	"granary.dev/granary/internal/ctxtime"
)

const (
	// spareThreads is enough on two cores, where four were no better.
	spareThreads = 2
	checkEvery   = 250 * time.Millisecond
)

// spare is global like GOMAXPROCS, which the nodes in one process share.
var spare struct {
	sync.Mutex
	users int
}

// Count returns GOMAXPROCS without the spare threads. Use it for whatever is sized or measured after startup.
func Count() int {
	spare.Lock()
	defer spare.Unlock()

	if spare.users > 0 {
		return runtime.NumCPU()
	}
	return runtime.GOMAXPROCS(0)
}

// KeepSpareThreads raises GOMAXPROCS while isContended reports true, until ctx ends. Each change stops the world, so
// isContended should change rarely.
func KeepSpareThreads(ctx context.Context, isContended func() bool) {
	for ctxtime.Sleep(ctx, checkEvery) == nil {
		if !isContended() || !addSpareThreads() {
			continue
		}

		for isNeeded := true; isNeeded; {
			isNeeded = ctxtime.Sleep(ctx, checkEvery) == nil && isContended()
		}
		removeSpareThreads()
	}
}

func addSpareThreads() (ok bool) {
	spare.Lock()
	defer spare.Unlock()

	// Under a CPU quota, more threads could use it up early, and the kernel would then pause all of them.
	hasQuota := runtime.GOMAXPROCS(0) < runtime.NumCPU()
	if hasQuota || os.Getenv("GOMAXPROCS") != "" {
		return false
	}

	spare.users++
	runtime.GOMAXPROCS(runtime.NumCPU() + spareThreads)
	return true
}

func removeSpareThreads() {
	spare.Lock()
	defer spare.Unlock()

	if spare.users--; spare.users == 0 {
		runtime.SetDefaultGOMAXPROCS()
	}
}
