//go:build !linux

package audit

import "os"

// syncData makes a file's data durable.
func syncData(f *os.File) error { return f.Sync() }

// lacksSpace reports false: only a write tells here that the disk is full.
func lacksSpace(string, int64) bool { return false }
