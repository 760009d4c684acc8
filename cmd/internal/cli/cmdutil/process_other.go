//go:build !linux && !darwin

package cmdutil

// findProcess knows no processes on this system, so every command in a terminal counts as typed.
func findProcess(int) (process, bool) { return process{}, false }
