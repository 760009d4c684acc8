package audit

import (
	"testing"
	"time"
)

func TestOthersGoFirstOnlyWhileRecordsComeQuickly(t *testing.T) {
	var seen traffic
	now := time.Unix(1_800_000_000, 0)
	for _, c := range []struct {
		groups, records int
		every           time.Duration
		want            bool
	}{
		{100, 1, 2 * time.Millisecond, false},
		{100, 1, 500 * time.Microsecond, true},
		{20, 8, 3 * time.Millisecond, true},
		{4, 8, 20 * time.Millisecond, false}, // to go last takes long by now
		{20, 8, 3 * time.Millisecond, true},
		{1, 1, time.Minute, false},
	} {
		for range c.groups {
			now = now.Add(c.every)
			seen.count(c.records, now)
		}
		if seen.isHighRate() != c.want {
			t.Errorf("%+v: isHighRate is %v", c, seen.isHighRate())
		}
	}
}
