package backtest

import (
	"math"
	"time"

	"granary.dev/granary/cluster/scaling"
)

// Result is the outcome of a trace under one autoscaler.
type Result struct {
	Hours   float64 `json:"hours"`   // the cost: instance hours, from when each is requested
	Slow    float64 `json:"slow"`    // share of the time with latency above the target
	Changes int     `json:"changes"` // of the number of instances
}

// Errors are the mean errors of 15-minute load forecasts, relative to the mean load.
type Errors struct {
	Forecast    float64 `json:"forecast"`
	AsNow       float64 `json:"as_now"`
	AsYesterday float64 `json:"as_yesterday"`
}

// The API's targets for latency and CPU utilization.
const (
	slow = time.Second
	busy = .7
)

// run is one simulated month of a service.
type run struct {
	service
	Result
	steps int
}

// begin returns a service sized for its first load.
func begin(t Trace, start time.Duration) *run {
	least, _ := scaling.API.Bounds()
	return &run{service: service{ready: max(least, int(math.Ceil(t.Load[0]/busy))), starts: int(start / Step)}}
}

func (r *run) pass(load float64) moment {
	before := r.asked()
	m := r.serve(load)
	r.steps++
	r.Hours += float64(before) * stepHours
	if m.latency > slow {
		r.Slow++
	}
	return m
}

func (r *run) scaleTo(n int) {
	if n != r.asked() {
		r.Changes++
		r.scale(n)
	}
}

func (r *run) result() Result {
	r.Slow /= float64(r.steps)
	return r.Result
}

// HPA replays a trace with the Kubernetes HorizontalPodAutoscaler. start is an instance's startup time.
func HPA(t Trace, start time.Duration) Result {
	least, most := scaling.API.Bounds()
	h := hpa{target: busy, least: least, most: most}
	r := begin(t, start)
	before := r.pass(t.Load[0])
	for _, load := range t.Load[1:] {
		r.scaleTo(h.decide(&r.service, before))
		before = r.pass(load)
	}
	return r.result()
}

// looksEvery is the interval between decisions.
const looksEvery = 30 * time.Second

// Granary replays a trace with the rules and the forecast, which starts without history.
func Granary(t Trace, start time.Duration) (Result, Errors) {
	const look, sample, learn = int(looksEvery / Step), int(scaling.SampleEvery / Step), int(scaling.LearnEvery / Step)
	r, p := begin(t, start), pulse{}
	history := make(scaling.History)
	var model *scaling.Model
	var loads, forecasts []float64
	for i, load := range t.Load {
		now := t.Start.Add(time.Duration(i) * Step)
		if i%learn == 0 {
			model = scaling.Learn(history, scaling.API, now)
		}
		if i%sample == 0 && i > 0 {
			reading := p.reading(r.ready)
			history.Put(now.Add(-scaling.SampleEvery), scaling.API, reading.Sample())
			loads, forecasts = append(loads, p.load()), append(forecasts, model.Forecast(now, reading.Load).Load)
		}
		if i%look == 0 && i > 0 {
			reading := p.reading(r.ready)
			r.scaleTo(scaling.Decide(scaling.State{
				Group:     scaling.API,
				Instances: r.asked(),
				Since:     r.unchanged(),
				Now:       reading,
				Recent:    history.Recent(now, scaling.API),
				Forecast:  model.Forecast(now, reading.Load),
			}).Target)
		}
		ready := r.ready
		m := r.pass(load)
		p.beat(m, max(ready, 1))
	}
	return r.result(), errorsOf(loads, forecasts)
}

// errorsOf compares forecasts with the actual load, from the second day on.
func errorsOf(loads, forecasts []float64) (e Errors) {
	const ahead, day = int(scaling.Horizon / scaling.SampleEvery), int(24 * time.Hour / scaling.SampleEvery)
	sum := 0.
	for i := day; i+ahead < len(loads); i++ {
		came := loads[i+ahead]
		sum += came
		e.Forecast += math.Abs(forecasts[i] - came)
		e.AsNow += math.Abs(loads[i] - came)
		e.AsYesterday += math.Abs(loads[i+ahead-day] - came)
	}
	if sum > 0 {
		e.Forecast, e.AsNow, e.AsYesterday = e.Forecast/sum, e.AsNow/sum, e.AsYesterday/sum
	}
	return e
}

// Comparison is one load under both autoscalers.
type Comparison struct {
	Load    string `json:"load"` // name of its shape, or "all"
	Granary Result `json:"granary"`
	HPA     Result `json:"hpa"`
	Errors  Errors `json:"errors"`
}

// Compare replays a load of each shape, and adds a total.
func Compare(seed uint64, days int, start time.Duration) []Comparison {
	all := Comparison{Load: "all"}
	shapes := Shapes()
	out := make([]Comparison, 0, len(shapes)+1)
	part := 1 / float64(len(shapes))
	for _, s := range shapes {
		t := s.Make(seed, days)
		c := Comparison{Load: s.Name, HPA: HPA(t, start)}
		c.Granary, c.Errors = Granary(t, start)
		out = append(out, c)
		all.Granary.add(c.Granary, part)
		all.HPA.add(c.HPA, part)
		all.Errors.Forecast += part * c.Errors.Forecast
		all.Errors.AsNow += part * c.Errors.AsNow
		all.Errors.AsYesterday += part * c.Errors.AsYesterday
	}
	return append(out, all)
}

func (r *Result) add(o Result, part float64) {
	r.Hours, r.Slow, r.Changes = r.Hours+o.Hours, r.Slow+part*o.Slow, r.Changes+o.Changes
}
