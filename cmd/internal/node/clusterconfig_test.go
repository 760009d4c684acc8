package node

import (
	"testing"
	"time"
)

func TestTimingScalesWithEveryAllowedLease_A2(t *testing.T) {
	for lease := time.Second; lease <= time.Minute; lease += time.Second {
		c := Completed{Config: Config{Cluster: ClusterConfig{Lease: lease}}}
		got := c.timing()
		if got.Validate() != nil || (got.CallTimeout-lease/3).Abs() > time.Microsecond ||
			(got.RenewEvery-lease/6).Abs() > time.Microsecond {
			t.Errorf("a lease of %v gives %+v", lease, got)
		}
	}
}
