package scaling

import (
	"errors"
	"math"
	"math/rand/v2"
	"testing"
	"time"
)

// now is a Wednesday, 8 in the morning.
var now = time.Date(2027, 6, 16, 8, 0, 0, 0, time.UTC)

// remember fills a history up to now with a load.
func remember(days int, load func(time.Time) float64) History {
	h := make(History)
	for at := now.Add(-time.Duration(days) * 24 * time.Hour); at.Before(now); at = at.Add(SampleEvery) {
		h.Put(at, API, Sample{Instances: 10, Load: load(at)})
	}
	return h
}

func near(got, want float64) bool { return math.Abs(got-want) < .05*want }

// G2: the hour, the weekday and the day of the year tell what comes; a day that is unlike the
// others is taken as it is.
func TestForecastKnowsTheCalendar_G2(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	office := func(at time.Time) float64 {
		y := 2.
		if at.Hour() >= 8 && at.Hour() < 18 && at.Weekday() != time.Sunday {
			y = 8
		}
		if at.Month() == time.December && at.Day() == 25 {
			y /= 4
		}
		return y * math.Exp(.03*r.NormFloat64())
	}
	h := remember(400, office)
	forecast := func(at time.Time, load float64) Forecast { return Learn(h, API, at).Forecast(at, load) }
	eight := now.Add(-SampleEvery)
	if f := forecast(eight, 2); f.By != ByCalendar || f.Load < 6 || f.Load > 9 {
		t.Errorf("before eight on a Wednesday: %+v", f)
	}
	if f := forecast(eight.Add(-3*24*time.Hour), 2); f.By != ByCalendar || f.Load > 3 {
		t.Errorf("before eight on a Sunday: %+v", f)
	}
	m := Learn(h, API, now)
	if d := m.date(DayOf(time.Date(2027, 12, 25, 0, 0, 0, 0, time.UTC))); math.Exp(d) > .4 {
		t.Errorf("the same date last year had a quarter of the load, which tells %.2f", math.Exp(d))
	}
	if d := m.date(DayOf(time.Date(2027, 12, 18, 0, 0, 0, 0, time.UTC))); !near(math.Exp(d), 1) {
		t.Errorf("a date like any other tells %.2f", math.Exp(d))
	}
}

// G2: without a calendar that fits, the last hour tells.
func TestForecastFallsBackToTheTrend_G2(t *testing.T) {
	rising := func(at time.Time) float64 { return 5 + 4*at.Sub(now).Hours() }
	for name, c := range map[string]struct {
		history History
		want    float64
	}{
		"nothing is known":       {make(History), 5},
		"an hour is known":       {remember(1, func(at time.Time) float64 { return max(rising(at), 1) }), 6},
		"no day is like another": {remember(30, func(at time.Time) float64 { return 5 + 3*math.Sin(float64(at.Unix())/3600/5.3) }), 5 + 3*math.Sin(float64(now.Add(Horizon).Unix())/3600/5.3)},
		"it falls to nothing":    {remember(1, func(at time.Time) float64 { return -40 * at.Sub(now).Hours() }), 0},
	} {
		load := 5.
		if name == "no day is like another" {
			load = c.history.sample(sampleOf(now)-1, API).Load
		}
		f := Learn(c.history, API, now).Forecast(now, load)
		if f.By != ByTrend || math.Abs(f.Load-c.want) > .5 {
			t.Errorf("%s: %+v, want %.1f", name, f, c.want)
		}
	}
}

func TestDaysAreStoredWhole_G2(t *testing.T) {
	h := make(History)
	h.Put(now, VectorSearch, Sample{Instances: 7, Load: 2.5, Latency: 612 * time.Millisecond, Queue: 12})
	raw := h[DayOf(now)].Encode()
	d, err := DecodeDay(raw)
	if err != nil || *d != *h[DayOf(now)] {
		t.Errorf("read %v, %v", d, err)
	}
	loads := append([]byte(nil), raw...)
	for i := range loads[1:] {
		loads[i+1] = 0xff // NaN
	}
	for _, bad := range [][]byte{nil, raw[:len(raw)-1], append([]byte{2}, raw[1:]...), loads} {
		if _, err := DecodeDay(bad); !errors.Is(err, ErrDay) {
			t.Errorf("%d bytes: %v", len(bad), err)
		}
	}
}

func TestReadingsAddUp_G1(t *testing.T) {
	full, fresh := Pulse{}, Pulse{}.Beat(1)
	for i := range 2 * Beats {
		full = full.Beat([]float64{.4, .8}[i%2])
	}
	var r Reading
	r.Use(Sum([]Pulse{full, full, fresh}))
	if want := 1.2 + 1./Beats; len(full) != Beats || math.Abs(r.Load-want) > 1e-9 || math.Abs(r.Peak-2.6) > 1e-9 ||
		r.Highest != r.Peak ||
		r.Steady < .599 ||
		r.Steady > .601 {
		t.Errorf("%+v", r)
	}
	r.Use(Sum([]Pulse{fresh}))
	if r.Load != 1 || r.Peak != 1 || r.Steady != 0 {
		t.Errorf("a node that has just started: %+v", r)
	}
}

func TestTheCooldownRunsInRealTime_G1(t *testing.T) {
	const sinceSample = 20 * time.Second
	now := time.Date(2026, 3, 2, 12, 5, 0, 0, time.UTC).Add(sinceSample)

	for name, test := range map[string]struct {
		sizes        []int
		newest, want time.Duration
	}{
		"no history":            {nil, time.Hour, 0},
		"added after a sample":  {[]int{2, 2}, 9 * time.Second, 9 * time.Second},
		"added before a sample": {[]int{2, 3}, 34 * time.Second, 34 * time.Second},
		"added earlier":         {[]int{2, 3, 3}, 7 * time.Minute, 7 * time.Minute},
		"removed":               {[]int{4, 3}, 4 * time.Minute, sinceSample},
		"restarted":             {[]int{3, 3, 3}, time.Second, 10*time.Minute + sinceSample},
	} {
		var recent []Sample
		for _, size := range test.sizes {
			recent = append(recent, Sample{Instances: size})
		}
		if got := Unchanged(recent, 3, now.Add(-test.newest), now); got != test.want {
			t.Errorf("%s: unchanged for %v, want %v", name, got, test.want)
		}
	}
}
