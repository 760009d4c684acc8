package scaling

import (
	"fmt"
	"math"
	"time"
)

const (
	// utilisation is the share of the processors that is aimed at; margin is for surprises.
	utilisation = .7
	margin      = 1.2
	// A forecast counts from these differences to the present size on.
	growPast    = 1.2
	shrinkBelow = .6
	// spare is the part of the margin that stays when instances go one by one. Without any,
	// the next small rise would bring them back.
	spare = 1.05

	// highest is the share of the processors that the busiest quarter of a minute may take of
	// those that stay: the more a load varies, the more room it keeps.
	highest = .75

	// crowded and full are shares of the processors that call for more, though they were in
	// use for a quarter of a minute only.
	crowded = .8
	full    = .95
	// memoryFull is how much of their memory those that stay may use.
	memoryFull = .8

	// settle is how long after a change the readings still tell of before.
	settle = 2 * time.Minute
)

// Reason says why a group should have the size it should have.
type Reason struct {
	Code    string // one of those below
	Message string // with the figures
}

// Codes of reasons, part of the API.
const (
	ReasonCPU       = "CPU_HIGH"
	ReasonLatency   = "LATENCY_HIGH"
	ReasonQueue     = "QUEUE_LONG"
	ReasonForecast  = "FORECAST_HIGH"
	ReasonLow       = "FORECAST_LOW"
	ReasonSpare     = "SPARE"
	ReasonEnough    = "ENOUGH"
	ReasonStarting  = "STARTING"
	ReasonCoolDown  = "COOL_DOWN"
	ReasonUnsettled = "UNSETTLED"
	ReasonInVain    = "MORE_DID_NOT_HELP"
	ReasonMemory    = "MEMORY_NEEDED"
	ReasonBounds    = "AT_BOUND"
	ReasonUnknown   = "UNKNOWN"
)

// State is what a decision about a group rests on.
type State struct {
	Group     Group
	Instances int           // that were asked for; those that start are among them
	Since     time.Duration // since that number was last changed
	Least     int           // fewest instances; 0: the group's own
	Most      int           // most instances; 0, or more than the group's own: that
	Now       Reading
	Recent    []Sample // of the last hour, oldest first
	Forecast  Forecast
	Unsettled string // why nothing may leave now; "" when it may
}

// Decision is how many instances a group should have.
type Decision struct {
	Target   int
	Required float64 // what the forecast asks for, with the margin; 0: nobody knows
	Reasons  []Reason
}

func (d *Decision) because(code, format string, args ...any) {
	d.Reasons = append(d.Reasons, Reason{code, fmt.Sprintf(format, args...)})
}

// Decide says how many instances a group should have.
func Decide(s State) Decision {
	d := Decision{Target: s.Instances}
	if s.Instances <= 0 || s.Now.Instances <= 0 {
		d.because(ReasonUnknown, "the current instance count is unknown")
		return d
	}
	s.rules(&d)
	if s.Now.Load > 0 {
		s.forecast(&d)
	}
	least, most := s.bounds()
	// More than may be there stay until they are not needed: bounds take nobody away.
	if to := min(max(d.Target, least), max(most, s.Instances)); to != d.Target {
		d.because(ReasonBounds, "the allowed range is %d to %d instances", least, most)
		d.Target = to
	}
	if len(d.Reasons) == 0 {
		d.because(ReasonEnough, "the instance count matches the load")
	}
	return d
}

func (s *State) bounds() (least, most int) {
	least, most = s.Group.Bounds()
	if s.Most > 0 {
		most = min(most, s.Most)
	}
	if s.Least > 0 {
		least = s.Least
	}
	return min(least, most), most
}

// rules add several instances when the group is over one of its limits.
func (s *State) rules(d *Decision) {
	l, now := s.Group.limits(), s.Now
	cpu := now.Steady
	if peak := now.Peak / float64(now.Instances); peak > full {
		cpu = peak
	}
	if l.cpu > 0 && cpu > l.cpu {
		d.because(ReasonCPU, "CPU utilization is %.0f%%, above the threshold of %.0f%%", 100*cpu, 100*l.cpu)
	}
	if l.latency > 0 && now.Latency > l.latency {
		d.because(ReasonLatency, "latency is %v, above the threshold of %v", now.Latency.Round(time.Millisecond), l.latency)
	}
	if l.queue > 0 && now.Queue > l.queue {
		d.because(ReasonQueue, "the queue length is %d, above the threshold of %d", now.Queue, l.queue)
	}
	if len(d.Reasons) == 0 {
		return
	}
	grown := l.grow(now.Instances)
	switch {
	case grown <= s.Instances:
		d.because(ReasonStarting, "%d of %d instances are still starting", s.Instances-now.Instances, s.Instances)
	case now.Instances >= s.Instances && s.Since < settle:
		d.because(ReasonCoolDown, "cooldown: the last change was %v ago", s.Since.Round(time.Second))
	case cpu <= utilisation && s.inVain():
		d.because(ReasonInVain, "the last scale-up did not help, and CPU is not the bottleneck")
	default:
		d.Target = grown
	}
}

// inVain tells that the group has grown since it went over its limits, and it was of no use.
func (s *State) inVain() bool {
	l := s.Group.limits()
	for i := len(s.Recent) - 1; i >= 0; i-- {
		r := &s.Recent[i]
		slow, long := l.latency > 0 && r.Latency > l.latency, l.queue > 0 && r.Queue > l.queue
		if !slow && !long {
			return false
		}
		if l.grow(r.Instances) <= s.Instances {
			const helped = .9
			return (!slow || float64(s.Now.Latency) > helped*float64(r.Latency)) && (!long || float64(s.Now.Queue) > helped*float64(r.Queue))
		}
	}
	return false
}

// forecast adds what will be needed, or lets go what will not.
func (s *State) forecast(d *Decision) {
	l, n := s.Group.limits(), float64(s.Instances)
	load := s.Forecast.Load
	if l.cpu > 0 && s.Now.Peak > crowded*float64(s.Now.Instances) {
		load = max(load, s.Now.Peak) // a sudden rise, which no forecast has seen
	}
	d.Required = load / utilisation * margin
	settled := l.cpu > 0 || s.Since >= l.coolDown
	switch {
	case d.Required > growPast*n && settled:
		d.because(ReasonForecast, "the forecast load equals %.1f fully used instances and requires %d", load, ceil(d.Required))
		d.Target = max(d.Target, ceil(d.Required))
	case len(d.Reasons) == 0:
		s.shrink(d, l)
	}
}

// shrink lets go what neither the present, the last minutes nor the forecast needs.
func (s *State) shrink(d *Decision, l limits) {
	load := max(s.Forecast.Load, s.Now.Load)
	if len(s.Recent) > 0 {
		load = max(load, s.Recent[len(s.Recent)-1].Load)
	}
	code, to := ReasonSpare, ceil(max(load/utilisation*spare, s.Now.Highest/highest))
	if required := load / utilisation * margin; required < shrinkBelow*float64(s.Instances) {
		code, to = ReasonLow, ceil(required)
	}
	least, _ := s.bounds()
	held := min(ceil(s.Now.Memory/memoryFull), s.Instances)
	if to < s.Instances && s.Instances <= least {
		d.because(ReasonBounds, "%d instances would suffice, but the minimum is %d", to, least)
		return
	}
	switch to = max(to, least); {
	case to >= s.Instances:
	case s.Unsettled != "":
		d.because(ReasonUnsettled, "%d instances would suffice, but %s", to, s.Unsettled)
	case s.Since < l.coolDown:
		d.because(ReasonCoolDown, "%d instances would suffice, but the last change was %v ago", to, s.Since.Round(time.Second))
	case held > to:
		d.because(ReasonMemory, "%d instances would suffice, but memory usage requires %d", to, held)
		d.Target = held
	default:
		d.because(code, "the load equals %.1f fully used instances and requires %d", load, to)
		d.Target = to
	}
}

func ceil(x float64) int { return int(math.Ceil(x - 1e-9)) }
