//go:build !unix

package searchtest

import "time"

// CPUTime is not known here; ratios then compare nothing.
func CPUTime() time.Duration { return 0 }
