//go:build !crashpoints

package crashpoint

// Here marks a crash point. It does nothing without the build tag crashpoints.
func Here(string) {}
