package transformer

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
	"unsafe"

	"golang.org/x/sys/unix"
)

// isCached reports whether any page of a file is in the page cache.
func isCached(t *testing.T, f *os.File, size int) bool {
	t.Helper()
	data, unmap, err := mapFile(f, size)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = unmap() }()

	pages := make([]byte, size/os.Getpagesize())
	_, _, errno := unix.Syscall(
		unix.SYS_MINCORE, uintptr(unsafe.Pointer(&data[0])), uintptr(size), uintptr(unsafe.Pointer(&pages[0])))
	if errno != 0 {
		t.Fatal(errno)
	}
	return slices.ContainsFunc(pages, func(page byte) bool { return page&1 != 0 })
}

func TestOpenLeavesNoWeightsInThePageCache_H4(t *testing.T) {
	const size = 1 << 20
	dir := t.TempDir()
	f, err := os.Create(filepath.Join(dir, WeightsFile))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = f.Close() }()

	download := func() {
		if _, err := f.WriteAt(make([]byte, size), 0); err != nil || f.Sync() != nil {
			t.Fatal("cannot write the weights:", err)
		}
	}

	download()
	if unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED) != nil || isCached(t, f, size) {
		t.Skip("this file system keeps its files in memory")
	}

	download()
	_, _ = Open(dir, Options{}) // whether the model loads makes no difference
	if isCached(t, f, size) {
		t.Error("the weights are still in the page cache")
	}
}
