package scaling

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"
)

const long = 24 * time.Hour

// busyAt is a group that uses the same share of its processors all the time.
func busyAt(g Group, n int, cpu float64) State {
	r := Reading{Instances: n}
	pulse := Pulse{}
	for range Beats {
		pulse = pulse.Beat(cpu)
	}
	r.Use(Sum(slices.Repeat([]Pulse{pulse}, n)))
	return State{Group: g, Instances: n, Since: long, Now: r, Forecast: Forecast{Load: r.Load, By: ByTrend}}
}

func codes(d Decision) []string {
	out := make([]string, len(d.Reasons))
	for i, r := range d.Reasons {
		out[i] = r.Code
	}
	return out
}

// with changes a state.
func with(s State, edit func(*State)) State {
	edit(&s)
	return s
}

// G1: the limits of each group, by how much it grows, and where that ends.
func TestGroupsOverTheirLimitsGrow_G1(t *testing.T) {
	latency := func(d time.Duration) func(*State) { return func(s *State) { s.Now.Latency = d } }
	queue := func(n int) func(*State) { return func(s *State) { s.Now.Queue = n } }
	for name, c := range map[string]struct {
		state State
		want  int
		code  string
	}{
		"processors":                 {busyAt(API, 4, .75), 8, ReasonCPU},
		"processors, most":           {busyAt(API, 30, .75), 50, ReasonCPU},
		"processors at the limit":    {busyAt(API, 4, .7), 4, ReasonEnough},
		"answers":                    {with(busyAt(API, 4, .5), latency(1001*time.Millisecond)), 8, ReasonLatency},
		"answers at the limit":       {with(busyAt(API, 4, .6), latency(time.Second)), 4, ReasonEnough},
		"queue":                      {with(busyAt(Processing, 5, .5), queue(101)), 10, ReasonQueue},
		"queue, most":                {with(busyAt(Processing, 98, .5), queue(101)), 100, ReasonQueue},
		"queue at the limit":         {with(busyAt(Processing, 5, .6), queue(100)), 5, ReasonEnough},
		"busy without a queue":       {busyAt(Processing, 5, .69), 5, ReasonEnough},
		"searches":                   {with(busyAt(VectorSearch, 3, .5), latency(501*time.Millisecond)), 5, ReasonLatency},
		"searches, most":             {with(busyAt(VectorSearch, 19, .5), latency(501*time.Millisecond)), 20, ReasonLatency},
		"searches, more than most":   {with(busyAt(VectorSearch, 30, .5), latency(501*time.Millisecond)), 30, ReasonLatency},
		"somebody's own bound":       {with(busyAt(API, 4, .75), func(s *State) { s.Most = 6 }), 6, ReasonBounds},
		"as few as there may be":     {busyAt(API, 3, .1), 3, ReasonBounds},
		"fewer than there should be": {with(busyAt(API, 1, .1), func(*State) {}), 3, ReasonBounds},
		"nobody knows":               {State{Group: VectorSearch}, 0, ReasonUnknown},
		"Qdrant, slow":               {State{Group: VectorSearch, Instances: 3, Since: long, Now: Reading{Instances: 3, Latency: time.Second}}, 5, ReasonLatency},
		"Qdrant, idle":               {State{Group: VectorSearch, Instances: 9, Since: long, Now: Reading{Instances: 9}}, 9, ReasonEnough},
	} {
		if d := Decide(c.state); d.Target != c.want || !slices.Contains(codes(d), c.code) {
			t.Errorf("%s: %+v, want %d since %s", name, d, c.want, c.code)
		}
	}
}

// G2: 70 % of the processors and 20 % on top, up past 1.2 times what is there, down below 0.6.
func TestTheForecastSetsTheSize_G2(t *testing.T) {
	expect := func(load float64) func(*State) { return func(s *State) { s.Forecast.Load = load } }
	for name, c := range map[string]struct {
		state State
		want  int
		code  string
	}{
		"needs 1.2 times":      {with(busyAt(API, 10, .65), expect(7)), 10, ReasonEnough},
		"needs more than that": {with(busyAt(API, 10, .65), expect(7.1)), 13, ReasonForecast},
		// without most of the margin
		"needs 0.6 times":           {with(busyAt(API, 40, .2), expect(14)), 21, ReasonSpare},
		"needs less than that":      {with(busyAt(API, 40, .2), expect(13.9)), 24, ReasonLow},
		"was needed just now":       {with(busyAt(API, 40, .2), func(s *State) { s.Recent = []Sample{{Instances: 40, Load: 30}} }), 40, ReasonEnough},
		"soon after a change":       {with(busyAt(API, 40, .2), func(s *State) { s.Since = time.Minute }), 40, ReasonCoolDown},
		"something is wrong":        {with(busyAt(API, 40, .2), func(s *State) { s.Unsettled = "n2 does not answer" }), 40, ReasonUnsettled},
		"what is in memory":         {with(busyAt(Processing, 40, .2), func(s *State) { s.Now.Memory = 24 }), 30, ReasonMemory},
		"knowledge bases have just": {with(busyAt(Processing, 40, .2), func(s *State) { s.Since = 20 * time.Minute }), 40, ReasonCoolDown},
		"hosts that grew just now":  {with(busyAt(Processing, 10, .65), func(s *State) { expect(9)(s); s.Since = time.Minute }), 10, ReasonEnough},
	} {
		if d := Decide(c.state); d.Target != c.want || !slices.Contains(codes(d), c.code) {
			t.Errorf("%s: %+v, want %d since %s", name, d, c.want, c.code)
		}
	}
}

// G1: what was asked for is waited for, and not asked for again when it was of no use.
func TestGroupsDoNotGrowInVain_G1(t *testing.T) {
	slow := with(busyAt(API, 8, .3), func(s *State) {
		s.Now.Latency = 2 * time.Second
		s.Recent = []Sample{{Instances: 4, Latency: 2 * time.Second}, {Instances: 8, Latency: 2 * time.Second}}
	})
	for name, c := range map[string]struct {
		state State
		want  int
		code  string
	}{
		"it has not helped":       {slow, 8, ReasonInVain},
		"it helps":                {with(slow, func(s *State) { s.Now.Latency = 1500 * time.Millisecond }), 16, ReasonLatency},
		"it was long ago":         {with(slow, func(s *State) { s.Recent = append(s.Recent, Sample{Instances: 8, Latency: time.Millisecond}) }), 16, ReasonLatency},
		"processors are short":    {with(busyAt(API, 8, .8), func(s *State) { s.Recent = slow.Recent }), 16, ReasonCPU},
		"half are still starting": {with(busyAt(API, 4, .8), func(s *State) { s.Instances, s.Since = 8, time.Minute }), 8, ReasonStarting},
		// by what is expected only
		"they have just started": {with(busyAt(API, 8, .8), func(s *State) { s.Since = time.Minute }), 11, ReasonCoolDown},
	} {
		if d := Decide(c.state); d.Target != c.want || !slices.Contains(codes(d), c.code) {
			t.Errorf("%s: %+v, want %d since %s", name, d, c.want, c.code)
		}
	}
}

// G1, G2: whatever is read, the target keeps within the bounds, and nothing leaves when it must not.
func TestDecisionsKeepTheirInvariants_G1_G2(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 14))
	for range 20_000 {
		n := 1 + r.IntN(120)
		s := busyAt(Groups()[r.IntN(3)], n, r.Float64())
		s.Instances, s.Since = max(1, n+r.IntN(7)-3), time.Duration(r.IntN(60))*time.Minute
		s.Now.Latency = time.Duration(
			r.IntN(1500),
		) * time.Millisecond
		s.Now.Queue = r.IntN(150)
		s.Now.Memory = r.Float64() * float64(
			n,
		)
		s.Forecast.Load *= 2 * r.Float64()
		if r.IntN(3) == 0 {
			s.Unsettled = "partitions change hands"
		}
		d := Decide(s)
		least, most := s.Group.Bounds()
		leaves := d.Target < s.Instances
		over := s.Now.Latency > 500*time.Millisecond && s.Group == VectorSearch ||
			s.Now.Latency > time.Second && s.Group == API || s.Now.Queue > 100 && s.Group == Processing
		switch {
		case d.Target < least, d.Target > max(most, s.Instances), len(d.Reasons) == 0:
			t.Fatalf("%+v: %+v", s, d)
		case leaves && (s.Unsettled != "" || over || s.Since < 3*time.Minute || float64(d.Target) < s.Now.Load):
			t.Fatalf("some would leave: %+v: %+v", s, d)
		case !slices.Equal(codes(d), codes(Decide(s))):
			t.Fatalf("decided otherwise the second time: %+v", s)
		}
	}
}
