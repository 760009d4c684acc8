package embedded

import (
	"fmt"

	"golang.org/x/sys/unix"
)

// fileIdentity returns what no copy of a file has: its inode and, if the file system records it, its creation time.
func fileIdentity(path string) (string, error) {
	var x unix.Statx_t
	if unix.Statx(unix.AT_FDCWD, path, 0, unix.STATX_INO|unix.STATX_BTIME, &x) == nil && x.Mask&unix.STATX_BTIME != 0 {
		return fmt.Sprint(x.Ino, x.Btime.Sec, x.Btime.Nsec), nil
	}
	var s unix.Stat_t
	err := unix.Stat(path, &s)
	return fmt.Sprint(s.Ino), err
}
