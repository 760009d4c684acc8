package embedded

import (
	"errors"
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
	return int64(s.Bavail) * s.Bsize, int64(s.Blocks) * s.Bsize
}

// preallocate allocates disk blocks for an empty file.
func preallocate(f *os.File, size int64) error {
	err := syscall.Fallocate(int(f.Fd()), 0, 0, size)
	if errors.Is(err, syscall.EOPNOTSUPP) || errors.Is(err, syscall.ENOSYS) {
		return writeZeros(f, size)
	}
	return err
}
