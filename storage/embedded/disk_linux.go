package embedded

import (
	"errors"
	"math"
	"os"
	"syscall"
)

// DiskSpace tells how many bytes a folder's file system has left for us, and how many it has.
func DiskSpace(dir string) (free, all int64) {
	var s syscall.Statfs_t
	if err := syscall.Statfs(dir, &s); err != nil {
		return math.MaxInt64, math.MaxInt64 // writing will tell
	}
	return int64(s.Bavail) * s.Bsize, int64(s.Blocks) * s.Bsize
}

// fill gives an empty file blocks of its own.
func preallocate(f *os.File, size int64) error {
	err := syscall.Fallocate(int(f.Fd()), 0, 0, size)
	if errors.Is(err, syscall.EOPNOTSUPP) || errors.Is(err, syscall.ENOSYS) {
		return writeZeros(f, size)
	}
	return err
}
