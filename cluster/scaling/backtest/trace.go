package backtest

import (
	"math"
	"math/rand/v2"
	"time"
)

// Step is the time between two values of a trace.
const Step = 15 * time.Second

const (
	stepsADay = int(24 * time.Hour / Step)
	stepHours = float64(Step) / float64(time.Hour)
)

// Trace is a load over time, in instances that it would keep fully busy.
type Trace struct {
	Start time.Time
	Load  []float64
}

// Shape generates loads of one kind.
type Shape struct {
	Name string
	// About describes the load.
	About string
	// usual is the baseline load at a time, 1 at its peak.
	usual func(t time.Time) float64
	// peak is the peak load in instances; growth is its increase per month.
	peak, growth float64
	// bursts is how many there are a week. One lasts for half an hour to two hours, and
	// adds up to size times the load of the moment.
	bursts, size float64
	// noise is the spread of the load from one minute to the next.
	noise float64
}

// Shapes are the kinds of load that are replayed.
func Shapes() []Shape {
	return []Shape{
		{
			Name:   "office",
			About:  "working hours of one continent, little at weekends",
			peak:   24,
			noise:  .06,
			bursts: 1,
			size:   .5,
			usual:  func(t time.Time) float64 { return .08 + .92*working(t)*office(hours(t)) },
		},
		{
			Name:   "world",
			About:  "day and night of the whole world, a little less at weekends",
			peak:   20,
			noise:  .05,
			bursts: 1,
			size:   .4,
			usual: func(t time.Time) float64 {
				return (.65 + .35*math.Sin((hours(t)-9)*math.Pi/12)) * (.9 + .1*working(t))
			},
		},
		{
			Name:   "events",
			About:  "day and night, and several bursts a week to a multiple",
			peak:   14,
			noise:  .08,
			bursts: 6,
			size:   2,
			usual:  func(t time.Time) float64 { return .55 + .45*math.Sin((hours(t)-9)*math.Pi/12) },
		},
		{
			Name:   "growth",
			About:  "working hours, and half as much again each month",
			peak:   16,
			growth: .5,
			noise:  .06,
			bursts: 1,
			size:   .5,
			usual:  func(t time.Time) float64 { return .15 + .85*(.3+.7*working(t))*office(hours(t)) },
		},
		{
			Name:   "jobs",
			About:  "a flat load, and jobs that begin on the hour",
			peak:   20,
			noise:  .06,
			bursts: 1,
			size:   .5,
			usual: func(t time.Time) float64 {
				switch h := hours(t); {
				case h >= 2 && h < 4:
					return 1
				case h >= 12 && h < 12.5:
					return .7
				}
				return .3
			},
		},
		{
			Name:   "evenings",
			About:  "a small height at noon and a large one in the evening, more at weekends",
			peak:   18,
			noise:  .07,
			bursts: 2,
			size:   .8,
			usual: func(t time.Time) float64 {
				h, weekend := hours(t), 1-.2*working(t)
				return .12 + weekend*(.45*math.Exp(-(h-12.5)*(h-12.5)/3)+.88*math.Exp(-(h-20)*(h-20)/6))
			},
		},
		{
			Name:   "steps",
			About:  "three shifts, each as long as the others and at another height",
			peak:   16,
			noise:  .04,
			bursts: .5,
			size:   .5,
			usual:  func(t time.Time) float64 { return []float64{.35, 1, .7}[(t.Hour()+2)%24/8] },
		},
	}
}

func hours(t time.Time) float64 {
	return float64(t.Hour()) + float64(t.Minute())/60 + float64(t.Second())/3600
}

func working(t time.Time) float64 {
	if d := t.Weekday(); d == time.Saturday || d == time.Sunday {
		return .15
	}
	return 1
}

// office rises from 7 to 10, dips at noon and falls from 16 to 20.
func office(h float64) float64 {
	rise, fall := 1/(1+math.Exp(-(h-8.3)*2.4)), 1/(1+math.Exp((h-17.5)*1.8))
	return rise * fall * (1 - .18*math.Exp(-(h-12.5)*(h-12.5)*2))
}

// Make generates a trace of the given number of days, deterministically for a seed.
func (s Shape) Make(seed uint64, days int) Trace {
	r := rand.New(rand.NewPCG(seed, 14))
	// Start on a Monday, so that all traces have the same number of weekends.
	out := Trace{Start: time.Date(2027, 3, 1, 0, 0, 0, 0, time.UTC), Load: make([]float64, days*stepsADay)}
	burst := s.makeBursts(r, len(out.Load))
	minute, day := 0., 1.
	for i := range out.Load {
		t := out.Start.Add(time.Duration(i) * Step)
		if i%stepsADay == 0 {
			day = math.Exp(.06 * r.NormFloat64()) // day-to-day variation
		}
		// Noise of a minute or so, and some from step to step.
		const keeps = .8
		minute = keeps*minute + math.Sqrt(1-keeps*keeps)*r.NormFloat64()
		grown := 1 + s.growth*float64(i)/float64(30*stepsADay)
		out.Load[i] = s.peak * s.usual(t) * grown * day * (1 + burst[i]) * math.Exp(s.noise*(minute+.5*r.NormFloat64()))
	}
	return out
}

// makeBursts returns what bursts add to the load, as a share of it.
func (s Shape) makeBursts(r *rand.Rand, n int) []float64 {
	out := make([]float64, n)
	for range int(math.Round(s.bursts * float64(n) / float64(7*stepsADay))) {
		at, high := r.IntN(n), s.size*(.5+.5*r.Float64())
		rises, lasts := 4+r.IntN(20), 120+r.IntN(360) // 1 to 6 minutes, half an hour to two hours
		for i := 0; i < 3*lasts && at+i < n; i++ {
			out[at+i] += high * min(
				1,
				float64(i)/float64(rises),
			) * math.Exp(
				-math.Max(0, float64(i-rises))/float64(lasts)*1.5,
			)
		}
	}
	return out
}
