//go:build unix

package e2e

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"sync"

	"granary.dev/granary/storage/pgtest"
)

// postgresTemplate is the home of a stopped, empty PostgreSQL. Copying it is far cheaper than initdb.
var postgresTemplate = sync.OnceValues(func() (string, error) {
	if err := os.Chmod(sharedDir, 0o755); err != nil { // PostgreSQL may run as another user
		return "", err
	}
	home := filepath.Join(sharedDir, "postgres")
	s, err := pgtest.Start(context.Background(), pgtest.Options{Home: home, TCP: true})
	if err != nil {
		return "", err
	}
	return home, s.Stop()
})

// copyPostgresTemplate returns a new home for [pgtest.Options].
func copyPostgresTemplate() (string, error) {
	template, err := postgresTemplate()
	if err != nil {
		return "", err
	}
	home, err := os.MkdirTemp(sharedDir, "postgres-")
	if err != nil {
		return "", err
	}
	out, err := exec.Command("cp", "-Rp", template+"/.", home).CombinedOutput()
	if err = errors.Join(err, os.Chmod(home, 0o755)); err != nil {
		return "", fmt.Errorf("copy PostgreSQL's data: %w: %s", err, out)
	}
	return home, nil
}
