//go:build !linux

package sandbox

import "os"

// lowerPriority does nothing, because without [usageOf] a starved process would look like one that hangs.
func lowerPriority(int) (ok bool) { return false }

func setPaused(*os.Process, bool) {}

func isRunnable(int) bool { return false }
