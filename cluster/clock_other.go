//go:build !linux

package cluster

import "time"

// bootClock is the process's monotonic clock. If that stops during a suspend, an expired lease can appear valid, so
// cluster nodes should run on Linux.
func bootClock() time.Duration { return processClock() }
