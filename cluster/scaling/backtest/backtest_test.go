package backtest

import (
	"testing"
	"time"
)

// G1, G2: a month of load is slow less often than with Kubernetes' own autoscaler, at no more
// cost, and the forecast is better than to guess "as now" or "as a day ago".
func TestAMonthIsFasterAndNoDearerThanWithAnHPA_G1_G2(t *testing.T) {
	all := Compare(31, 30, time.Minute)
	for _, c := range all {
		t.Logf(
			"%-8s %6.0f h (%+.1f %%), slow %.3f %% (%.3f %%), %d changes (%d), errors %.3f",
			c.Load,
			c.Granary.Hours,
			100*(c.Granary.Hours/c.HPA.Hours-1),
			100*c.Granary.Slow,
			100*c.HPA.Slow,
			c.Granary.Changes,
			c.HPA.Changes,
			c.Errors,
		)
		if c.Errors.Forecast >= c.Errors.AsNow {
			t.Errorf("%s: the forecast is no better than to guess that nothing changes: %+v", c.Load, c.Errors)
		}
	}
	sum := all[len(all)-1]
	if sum.Granary.Hours > sum.HPA.Hours || sum.Granary.Slow >= sum.HPA.Slow ||
		sum.Errors.Forecast >= sum.Errors.AsYesterday {
		t.Errorf("with the rules and the forecast %+v, with an HPA %+v; errors %+v", sum.Granary, sum.HPA, sum.Errors)
	}
}
