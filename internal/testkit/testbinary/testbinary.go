// Package testbinary provides the granary program to tests that run it as a process.
package testbinary

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
)

// Variable names the absolute path of a program to test. The make targets set it to bin/granary.
const Variable = "GRANARY_TEST_BINARY"

// Path returns the program that [Variable] names, or else builds this tree's program in dir. It stays there, so that
// Go links it again only after a change. Packages are tested in parallel, so each needs a dir of its own.
func Path(ctx context.Context, dir string) (string, error) {
	if path := os.Getenv(Variable); path != "" {
		if !filepath.IsAbs(path) {
			return "", fmt.Errorf("%s must be an absolute path, not %q", Variable, path)
		}
		return exec.LookPath(path)
	}

	path, err := filepath.Abs(filepath.Join(dir, "granary"))
	if err != nil {
		return "", err
	}

	// Leaving out debug information halves the link time.
	build := exec.CommandContext(ctx, "go", "build", "-ldflags=-w", "-o", path, "granary.dev/granary/cmd/granary")
	if out, err := build.CombinedOutput(); err != nil {
		return "", fmt.Errorf("build granary: %w: %s", err, out)
	}
	return path, nil
}
