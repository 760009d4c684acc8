package nodetest

import (
	"os"
	"path/filepath"

	"granary.dev/granary/cmd/internal/node"
	"granary.dev/granary/internal/pipeline/parse/parsetest"
)

// SharePDFModule lets a node use the PDF module that other tests have compiled, which saves seconds. It must follow
// any edit of the data directory.
func SharePDFModule(c *node.Config) {
	cache, shared := filepath.Join(c.Data, "cache"), parsetest.CacheDir()
	if shared != "" && os.MkdirAll(cache, 0o700) == nil {
		_ = os.Symlink(shared, filepath.Join(cache, "pdf")) // if it fails, the node compiles its own
	}
}
