//go:build !unix

package cluster

import "time"

// CPUTime is not known here: such a node never counts as loaded.
func CPUTime() time.Duration { return 0 }
