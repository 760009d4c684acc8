package transformer

import (
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// evictSources drops a model's published files from the page cache, where the kernel allows it. A model runs from its
// compiled form, but the kernel keeps files that were hashed and compiled as active pages. Kubernetes counts those as
// the container's working set, and scales on that.
func evictSources(dir string) {
	for _, name := range []string{WeightsFile, TokenizerFile} {
		if f, err := os.Open(filepath.Join(dir, name)); err == nil {
			_ = unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED)
			_ = f.Close()
		}
	}
}
