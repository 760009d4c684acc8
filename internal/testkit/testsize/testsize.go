// Package testsize sets the long tier of tests apart.
//
// `make test` and `make test-integration` run each test once, at a small size.
// `make test-long` sets GRANARY_TEST_LONG=1 and adds
// repetition: more seeds and crash points, full sizes, and the same scenario over every store and protocol.
// The long tier runs all tests without the race detector first. Repetition shows the detector no new code,
// so sizes are always reduced under it.
package testsize

import (
	"os"
	"testing"
)

// Of returns full in the long tier, and reduced otherwise and under the race detector.
func Of[T any](full, reduced T) T {
	if isLong() && !Race {
		return full
	}
	return reduced
}

// Long skips a test outside the long tier. It is for tests that repeat, with another store, protocol or size,
// or through a whole cluster, what the other tiers prove.
func Long(t testing.TB) {
	t.Helper()
	if !isLong() {
		t.Skip("runs in make test-long (GRANARY_TEST_LONG=1)")
	}
}

// Large skips a test under the race detector and in short mode. It is for tests that must reach a
// large limit, or compute in one goroutine, and whose concurrent code smaller tests cover.
func Large(t testing.TB) {
	t.Helper()
	if Race || testing.Short() {
		t.Skip("a large test: it runs without -race and -short")
	}
}

// isLong reads the variable on every call, because only then does Go key cached test results by it.
func isLong() bool { return os.Getenv("GRANARY_TEST_LONG") == "1" }
