// Package privileged guards tests that change the machine while they run, so that a plain go test never does.
package privileged

import (
	"os"
	"testing"
)

// Require skips a test that creates mounts, network namespaces or control groups, unless the user has allowed that.
// Such a test removes them at its end, but leaves them behind if it is killed.
func Require(t testing.TB) {
	t.Helper()
	if os.Getenv("GRANARY_TEST_PRIVILEGED") != "1" {
		t.Skip("it needs root and GRANARY_TEST_PRIVILEGED=1, for mounts, network namespaces or control groups")
	}
}
