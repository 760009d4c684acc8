//go:build !linux && !darwin

package embedded

import (
	"math"
	"os"
)

// DiskSpace reports unlimited space on this system. The reserve is released when a write fails.
func DiskSpace(string) (free, all int64) { return math.MaxInt64, math.MaxInt64 }

func preallocate(f *os.File, size int64) error { return writeZeros(f, size) }
