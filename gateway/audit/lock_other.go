//go:build !unix

package audit

import (
	"fmt"
	"os"
	"path/filepath"
)

// lockFolder only opens the file: this platform has no lock that is released when its holder dies.
func lockFolder(dir string) (*os.File, error) {
	f, err := os.OpenFile(filepath.Join(dir, "LOCK"), os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return nil, fmt.Errorf("audit: %w", err)
	}
	return f, nil
}

func unlockFolder(f *os.File) error { return f.Close() }
