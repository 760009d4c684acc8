package parsetest

import (
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
)

// CacheDir returns the directory in which all tests of a checkout share the compiled PDF module, because
// compiling it takes seconds. Outside a checkout it returns "", which disables the cache.
func CacheDir() string {
	dir, err := os.Getwd()
	for ; err == nil && dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		modules, err := os.ReadFile(filepath.Join(dir, "go.mod"))
		if err != nil {
			continue
		}
		// The compiler cannot see its own version in a test binary, so the name changes with the dependencies.
		cache := filepath.Join(dir, "build", "cache", fmt.Sprintf("pdf-%08x", crc32.ChecksumIEEE(modules)))
		if os.MkdirAll(cache, 0o700) == nil {
			return cache
		}
	}
	return ""
}
