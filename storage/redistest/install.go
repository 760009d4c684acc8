//go:build unix

package redistest

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"sync"
	"time"
)

// ErrNoServer says that there is no Redis here and none could be installed.
var ErrNoServer = errors.New("redistest: no redis-server found")

// EnvRequire names the environment variable that makes a missing server a failure.
const EnvRequire = "GRANARY_TEST_REQUIRE_REDIS"

// installTimeout bounds an installation, which waits for other uses of apt.
const installTimeout = 10 * time.Minute

// inTools is the server in Debian's package redis-tools. It is the checker of dumps only
// when it is called by that name.
const toolsBinary = "/usr/bin/redis-check-rdb"

// program finds the server, after installing it if need be. It does so once.
var program = sync.OnceValues(func() (string, error) {
	if path := installed(); path != "" {
		return path, nil
	}
	if os.Geteuid() != 0 {
		return "", fmt.Errorf("%w; install the Debian package redis-tools", ErrNoServer)
	}
	if _, err := fmt.Fprintln(os.Stderr,
		"redistest: no Redis here; installing the Debian package redis-tools with apt-get"); err != nil {
		return "", err // nothing is installed in silence
	}
	ctx, cancel := context.WithTimeout(context.Background(), installTimeout)
	defer cancel()
	get := func() error {
		return run(
			ctx,
			"apt-get",
			"-y",
			"-q",
			"-o",
			"DPkg::Lock::Timeout=300",
			"install",
			"--no-install-recommends",
			"redis-tools",
		)
	}
	err := get()
	if err != nil {
		if err = run(ctx, "apt-get", "-q", "update"); err == nil {
			err = get()
		}
	}
	if err != nil {
		return "", fmt.Errorf("%w, and it could not be installed: %w", ErrNoServer, err)
	}
	if path := installed(); path != "" {
		return path, nil
	}
	return "", fmt.Errorf("%w after installing the package", ErrNoServer)
})

func installed() string {
	if path, err := exec.LookPath("redis-server"); err == nil {
		return path
	}
	if info, err := os.Stat(toolsBinary); err == nil && !info.IsDir() {
		return toolsBinary
	}
	return ""
}

func run(ctx context.Context, name string, args ...string) error {
	cmd := exec.CommandContext(ctx, name, args...)
	cmd.Env = append(os.Environ(), "DEBIAN_FRONTEND=noninteractive")
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w: %s", name, err, out)
	}
	return nil
}
