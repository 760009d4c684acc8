//go:build unix

package embedded

import (
	"syscall"
	"testing"
)

// Between fork and exec a child has a copy of each descriptor.
func TestTheFolderIsFreeAfterCloseWhileAChildIsStarted(t *testing.T) {
	dir := t.TempDir()
	s := openAt(t, dir, nil)
	child, err := syscall.Dup(int(s.lock.Fd()))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = syscall.Close(child) }()
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	openAt(t, dir, nil)
}
