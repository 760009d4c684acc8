package embedded

import (
	"math"
	"os"
	"syscall"
)

// DiskSpace returns the available and total bytes of a folder's file system.
func DiskSpace(dir string) (free, all int64) {
	var s syscall.Statfs_t
	if err := syscall.Statfs(dir, &s); err != nil {
		return math.MaxInt64, math.MaxInt64 // a full disk is then detected by a failed write
	}
	return int64(s.Bavail) * int64(s.Bsize), int64(s.Blocks) * int64(s.Bsize)
}

func preallocate(f *os.File, size int64) error { return writeZeros(f, size) }
