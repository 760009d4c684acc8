//go:build unix

package pgtest

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
)

// ErrNoServer means that PostgreSQL is not installed.
var ErrNoServer = errors.New("pgtest: no PostgreSQL server found")

// EnvBinaries names a folder with postgres and initdb, for example to run the tests on another major version.
const EnvBinaries = "GRANARY_TEST_POSTGRES_BIN"

// debianFolders matches the versions that Debian installs, none of which is in PATH.
const debianFolders = "/usr/lib/postgresql/*/bin"

// findBinaries returns the folder that EnvBinaries names, or that of the server in PATH, or else the newest version
// among the folders that match a pattern.
func findBinaries(pattern string) (string, error) {
	if dir := os.Getenv(EnvBinaries); dir != "" {
		return dir, nil
	}

	// PATH may have only a link, and the other programs are beside its target.
	path, err := exec.LookPath("initdb")
	if err == nil {
		path, err = filepath.EvalSymlinks(path)
	}
	if err == nil && !lacksServer(filepath.Dir(path)) {
		return filepath.Dir(path), nil
	}

	found, _ := filepath.Glob(pattern) // the pattern is well-formed
	found = slices.DeleteFunc(found, lacksServer)
	if len(found) == 0 {
		return "", fmt.Errorf("%w in PATH or %s; install the Debian package postgresql", ErrNoServer, pattern)
	}
	return slices.MaxFunc(found, func(a, b string) int { return cmp.Compare(version(a), version(b)) }), nil
}

func lacksServer(dir string) bool {
	return slices.ContainsFunc([]string{"postgres", "initdb"}, func(name string) bool {
		info, err := os.Stat(filepath.Join(dir, name))
		return err != nil || info.IsDir()
	})
}

// version is the major version in …/15/bin, 0 when there is none.
func version(dir string) float64 {
	v, err := strconv.ParseFloat(filepath.Base(filepath.Dir(dir)), 64)
	if err != nil {
		return 0
	}
	return v
}
