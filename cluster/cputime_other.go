//go:build !unix

package cluster

import "time"

// CPUTime is unavailable on this platform, so the node never counts as loaded.
func CPUTime() time.Duration { return 0 }
