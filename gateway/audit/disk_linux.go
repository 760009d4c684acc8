package audit

import (
	"errors"
	"os"
	"syscall"
)

// syncData makes a file's data durable.
func syncData(f *os.File) error {
	for {
		err := syscall.Fdatasync(int(f.Fd()))
		if !errors.Is(err, syscall.EINTR) {
			return err
		}
	}
}

// lacksSpace reports whether the file system of dir is known to have fewer than size bytes free.
func lacksSpace(dir string, size int64) bool {
	var s syscall.Statfs_t
	if syscall.Statfs(dir, &s) != nil || s.Blocks == 0 {
		return false
	}
	if os.Geteuid() == 0 { // root may use the reserved blocks
		s.Bavail = s.Bfree
	}
	return s.Bavail*uint64(s.Bsize) < uint64(size)
}
