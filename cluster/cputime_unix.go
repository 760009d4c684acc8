//go:build unix

package cluster

import (
	"time"

	"golang.org/x/sys/unix"
)

// CPUTime is the CPU time this process has used.
func CPUTime() time.Duration {
	var r unix.Rusage
	if err := unix.Getrusage(unix.RUSAGE_SELF, &r); err != nil {
		return 0
	}
	return time.Duration(r.Utime.Nano() + r.Stime.Nano())
}
