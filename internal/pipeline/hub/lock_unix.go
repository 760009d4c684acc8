//go:build unix

package hub

import (
	"errors"
	"os"
	"syscall"
)

// lockFolder keeps a second pull of the same model out. The kernel releases the lock if its holder dies.
func lockFolder(dir string) (unlock func(), err error) {
	f, err := os.Open(dir)
	if err != nil {
		return nil, err
	}
	// Other errors mean that the file system has no locks. Checksums still guard the result.
	if errors.Is(syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB), syscall.EWOULDBLOCK) {
		_ = f.Close()
		return nil, ErrBusy
	}
	return func() { _, _ = syscall.Flock(int(f.Fd()), syscall.LOCK_UN), f.Close() }, nil
}
