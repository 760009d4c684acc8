package cluster

import (
	"time"

	"golang.org/x/sys/unix"
)

// bootClock returns the time since boot, including suspended time. A lease keeps expiring while the machine is
// suspended, but Go's monotonic clock stops.
func bootClock() time.Duration {
	var t unix.Timespec
	if err := unix.ClockGettime(unix.CLOCK_BOOTTIME, &t); err != nil {
		return processClock()
	}
	return time.Duration(t.Nano())
}
