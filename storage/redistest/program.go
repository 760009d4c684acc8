//go:build unix

package redistest

import (
	"errors"
	"fmt"
	"os/exec"
)

// ErrNoServer means that Redis is not installed.
var ErrNoServer = errors.New("redistest: no redis-server found")

// EnvRequire names the environment variable that makes tests fail, instead of skip, without a server.
const EnvRequire = "GRANARY_TEST_REQUIRE_REDIS"

// toolsBinary is the server binary in Debian's package redis-tools. It acts as the dump checker only when it is
// invoked under that name.
const toolsBinary = "/usr/bin/redis-check-rdb"

// program returns the server's path.
func program() (string, error) {
	for _, name := range []string{"redis-server", toolsBinary} {
		if path, err := exec.LookPath(name); err == nil {
			return path, nil
		}
	}
	return "", fmt.Errorf("%w; install the Debian package redis-tools", ErrNoServer)
}
