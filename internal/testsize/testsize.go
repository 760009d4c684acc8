// Package testsize sizes tests that repeat one scenario over many seeds, crash points or protocols.
//
// The race detector makes a test five times slower, and a repetition shows it no new code. So
// `make test` runs such a test twice: at full size without the detector, and reduced with it.
// deploy/test.sh finds these tests by their calls of [Of] and [Large], which must
// stand in the test function itself.
package testsize

import "testing"

// Of returns reduced under the race detector and in short mode, and full otherwise.
func Of[T any](full, reduced T) T {
	if Race || testing.Short() {
		return reduced
	}
	return full
}

// Large skips a test under the race detector and in short mode. It is for tests that must reach a
// large limit, or compute in one goroutine, and whose concurrent code smaller tests cover.
func Large(t testing.TB) {
	t.Helper()
	if Of(false, true) {
		t.Skip("a large test: it runs without -race and -short")
	}
}
