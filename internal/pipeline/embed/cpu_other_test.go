//go:build !linux

package embed

import "time"

// threadCPU falls back to the wall clock on systems without per-thread CPU clocks.
func threadCPU() time.Duration { return time.Duration(time.Now().UnixNano()) }
