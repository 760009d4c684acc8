//go:build unix

package transformer

import (
	"os"

	"golang.org/x/sys/unix"
)

// mapFile maps a file read-only. The mapping outlives f.
func mapFile(f *os.File, size int) (data []byte, unmap func() error, err error) {
	data, err = unix.Mmap(int(f.Fd()), 0, size, unix.PROT_READ, unix.MAP_SHARED)
	return data, func() error { return unix.Munmap(data) }, err
}
