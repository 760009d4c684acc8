//go:build !linux

package embedded

import (
	"os"
	"path/filepath"
)

// fileIdentity returns what a copy of a file is unlikely to have: its host and absolute path.
func fileIdentity(path string) (string, error) {
	host, err := os.Hostname()
	if err != nil {
		return "", err
	}
	path, err = filepath.Abs(path)
	return host + " " + path, err
}
