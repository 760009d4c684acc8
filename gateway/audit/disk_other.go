//go:build !linux

package audit

import "os"

// syncData makes a file's data durable.
func syncData(f *os.File) error { return f.Sync() }

// lacksSpace reports false: on this platform only a write detects a full disk.
func lacksSpace(string, int64) bool { return false }
