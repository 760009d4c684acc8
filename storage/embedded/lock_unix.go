//go:build unix

package embedded

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"

	"granary.dev/granary/internal/domain/storeapi"
)

// lockFolder locks DIR/LOCK, and writes the process's PID there for operators. The kernel releases the lock
// however the holder dies, so the file's content is only informational. The file is never removed, because two
// processes could then lock two different files of that name.
func lockFolder(dir string) (*os.File, error) {
	path := filepath.Join(dir, "LOCK")
	f, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return nil, fmt.Errorf("embedded: open lock file: %w", err)
	}
	if err := syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); err != nil {
		held := errors.Is(err, syscall.EWOULDBLOCK)
		holder := readHolder(f)
		_ = f.Close()
		if held {
			return nil, fmt.Errorf("%w: %s is locked by process %s; stop it or use a different data directory",
				storeapi.ErrLocked, dir, holder)
		}
		return nil, fmt.Errorf("embedded: lock %s: %w", path, err)
	}
	if err := writeHolder(f); err != nil {
		_ = f.Close()
		return nil, fmt.Errorf("embedded: write lock file: %w", err)
	}
	return f, nil
}

func readHolder(f *os.File) string {
	b, err := io.ReadAll(io.NewSectionReader(f, 0, 32))
	pid := strings.TrimSpace(string(b))
	if _, numErr := strconv.Atoi(pid); err != nil || numErr != nil {
		return "(unknown)"
	}
	return pid
}

// writeHolder overwrites the file in place, which also works on a full disk.
func writeHolder(f *os.File) error {
	n, err := f.WriteAt([]byte(strconv.Itoa(os.Getpid())+"\n"), 0)
	return errors.Join(err, f.Truncate(int64(n)))
}

// unlockFolder unlocks explicitly before it closes. A child process between fork and exec shares the
// descriptor, and would otherwise keep the lock.
func unlockFolder(f *os.File) error {
	return errors.Join(syscall.Flock(int(f.Fd()), syscall.LOCK_UN), f.Close())
}

// IsLocked reports whether a server is using a data directory.
func IsLocked(dir string) bool {
	f, err := os.Open(filepath.Join(dir, "LOCK"))
	if err != nil {
		return false
	}
	defer func() { _ = unlockFolder(f) }() // read-only
	return errors.Is(syscall.Flock(int(f.Fd()), syscall.LOCK_SH|syscall.LOCK_NB), syscall.EWOULDBLOCK)
}
