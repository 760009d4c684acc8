//go:build unix

package audit

import (
	"syscall"
	"testing"
)

// Between fork and exec a child has a copy of each descriptor.
func TestTheFolderIsFreeWhileAChildIsStarted(t *testing.T) {
	dir := t.TempDir()
	for range 2 {
		lock, err := lockFolder(dir)
		if err != nil {
			t.Fatal(err)
		}
		child, err := syscall.Dup(int(lock.Fd()))
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = syscall.Close(child) })
		if err := unlockFolder(lock); err != nil {
			t.Fatal(err)
		}
	}
}
