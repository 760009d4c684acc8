package kube

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

// The environment variables that configure this package.
const (
	// EnvPrograms names the folder with the three programs. By default, they are looked up in PATH.
	EnvPrograms = "GRANARY_KUBE_PROGRAMS"
	// EnvRequire makes a test fail, instead of being skipped, if the programs are missing.
	EnvRequire = "GRANARY_TEST_REQUIRE_KUBERNETES"
)

// ErrNoPrograms means that the programs of a control plane are not installed.
var ErrNoPrograms = errors.New("kube: programs of a control plane are missing")

// The programs of a control plane.
const (
	etcd       = "etcd"
	apiServer  = "kube-apiserver"
	controller = "kube-controller-manager"
)

// programs returns the paths of the three programs, by name.
func programs() (map[string]string, error) {
	found := make(map[string]string)
	for _, name := range []string{etcd, apiServer, controller} {
		path := name
		if dir := os.Getenv(EnvPrograms); dir != "" {
			path = filepath.Join(dir, name)
		}
		path, err := exec.LookPath(path)
		if err != nil {
			return nil, fmt.Errorf("%w: %w; `make test-kubernetes` builds them", ErrNoPrograms, err)
		}
		found[name] = path
	}
	return found, nil
}

func skipWithout(t testing.TB, err error) {
	t.Helper()
	if err == nil {
		return
	}
	if errors.Is(err, ErrNoPrograms) && os.Getenv(EnvRequire) == "" {
		fmt.Fprintf(os.Stderr, "kube: SKIPPED %s: %v\n", t.Name(), err)
		t.Skipf("Kubernetes is not installed: %v (set %s to make this a failure)", err, EnvRequire)
	}
	t.Fatal(err)
}
