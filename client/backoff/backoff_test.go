package backoff

import (
	"math"
	"net/http"
	"testing"
	"time"
)

func TestDelaysGrowUpToTheMaximum(t *testing.T) {
	const ms = time.Millisecond
	for e, want := range map[Exponential][]time.Duration{
		{Initial: 10 * ms, Max: 150 * ms}:             {10 * ms, 20 * ms, 40 * ms, 80 * ms, 150 * ms, 150 * ms},
		{Initial: 5 * ms, Max: 200 * ms, Factor: 8}:   {5 * ms, 40 * ms, 200 * ms},
		{Initial: 40 * ms, Max: 99 * ms, Factor: 1.5}: {40 * ms, 60 * ms, 90 * ms, 99 * ms},
		{Initial: 10 * ms, Max: 5 * ms}:               {5 * ms},
	} {
		for n, delay := range want {
			if got := e.Delay(n); got != delay {
				t.Errorf("%+v: delay %d is %v, want %v", e, n, got, delay)
			}
		}
		for _, n := range []int{64, math.MaxInt} {
			if got := e.Delay(n); got != e.Max {
				t.Errorf("%+v: delay %d overflows to %v", e, n, got)
			}
		}
	}
}

func TestJitterFillsItsRange(t *testing.T) {
	const d = 8 // nanoseconds, so that the samples hit every value
	for name, c := range map[string]struct {
		jitter    func(time.Duration) time.Duration
		low, high time.Duration
	}{
		"full":     {FullJitter, 0, 7},
		"equal":    {EqualJitter, 4, 7},
		"centered": {CenteredJitter, 4, 11},
	} {
		low, high := time.Hour, -time.Hour
		for range 10_000 {
			got := c.jitter(d)
			low = min(low, got)
			high = max(high, got)
		}
		if low != c.low || high != c.high {
			t.Errorf("%s: from %v to %v, want %v to %v", name, low, high, c.low, c.high)
		}
		if got := c.jitter(0); got != 0 {
			t.Errorf("%s: no delay becomes %v", name, got)
		}
	}
}

func TestParseRetryAfterReadsSecondsAndDates(t *testing.T) {
	now := time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)
	date := func(d time.Duration) string { return now.Add(d).Format(http.TimeFormat) }

	for value, want := range map[string]time.Duration{
		"12":                 12 * time.Second,
		" 12 ":               12 * time.Second, //nolint:gocritic // the spaces are under test
		"0":                  0,
		"1.5":                1500 * time.Millisecond,
		"99999999999":        time.Hour,
		"Inf":                time.Hour,
		date(time.Minute):    time.Minute,
		date(-time.Minute):   0,
		date(24 * time.Hour): time.Hour,
	} {
		if got, ok := ParseRetryAfter(value, now, time.Hour); !ok || got != want {
			t.Errorf("%q: %v, %t; want %v", value, got, ok, want)
		}
	}

	for _, value := range []string{"", "-1", "soon", "NaN"} {
		if got, ok := ParseRetryAfter(value, now, time.Hour); ok || got != 0 {
			t.Errorf("%q: %v, %t; want no delay", value, got, ok)
		}
	}
}
