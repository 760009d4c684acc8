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

// ErrNoServer means that Redis is not installed and could not be installed.
var ErrNoServer = errors.New("redistest: no redis-server found")

// EnvRequire names the environment variable that makes tests fail, instead of skip, without a server.
const EnvRequire = "GRANARY_TEST_REQUIRE_REDIS"

// installTimeout bounds an installation, which waits for other uses of apt.
const installTimeout = 10 * time.Minute

// toolsBinary is the server binary in Debian's package redis-tools. It acts as the dump checker only when it is
// invoked under that name.
const toolsBinary = "/usr/bin/redis-check-rdb"

// program returns the server's path, and installs it on first use if needed.
var program = sync.OnceValues(func() (string, error) {
	if path := installed(); path != "" {
		return path, nil
	}
	if os.Geteuid() != 0 {
		return "", fmt.Errorf("%w; install the Debian package redis-tools", ErrNoServer)
	}
	if _, err := fmt.Fprintln(os.Stderr,
		"redistest: no Redis here; installing the Debian package redis-tools with apt-get"); err != nil {
		return "", err // never install without saying so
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
