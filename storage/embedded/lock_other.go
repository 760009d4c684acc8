//go:build !unix

package embedded

import (
	"errors"
	"os"
)

// lockFolder always fails, because without flock nothing would keep a second process out.
func lockFolder(string) (*os.File, error) {
	return nil, errors.New("embedded: the embedded store requires a Unix system (flock)")
}

func unlockFolder(f *os.File) error { return f.Close() }

// IsLocked reports whether a server is using a data directory.
func IsLocked(string) bool { return false }
