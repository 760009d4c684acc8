package scaling

import (
	"fmt"
	"math"
	"time"
)

const (
	// utilisation is the target CPU utilization; margin is the headroom for forecast errors.
	utilisation = .7
	margin      = 1.2
	// A forecast takes effect only beyond these ratios to the current size.
	growPast    = 1.2
	shrinkBelow = .6
	// spare is the part of the margin that remains during a gradual scale-in. Without it, the next small rise would
	// scale out again.
	spare = 1.05

	// highest is the maximum CPU utilization of the remaining instances in the busiest 15 seconds, so a more variable
	// load keeps more headroom.
	highest = .75

	// crowded and full are CPU utilizations that trigger a scale-out after only 15 seconds.
	crowded = .8
	full    = .95
	// memoryFull is the maximum memory utilization of the remaining instances.
	memoryFull = .8

	// settle is how long after a change the readings still reflect the previous size.
	settle = 2 * time.Minute
)

// Reason explains a group's target size.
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

// State is the input of a scaling decision for one group.
type State struct {
	Group     Group
	Instances int           // requested, including starting ones
	Since     time.Duration // since that number was last changed
	Least     int           // minimum instances; 0 means the group's default
	Most      int           // maximum instances; the group's own maximum if 0 or above it
	Now       Reading
	Recent    []Sample // of the last hour, oldest first
	Forecast  Forecast
	Unsettled string // why a scale-in is blocked; "" if it is not
	Limited   Limited
	Searches  []SearchLoad
}

// Decision is how many instances a group should have.
type Decision struct {
	Target   int
	Required float64 // instances that the forecast needs, with the margin; 0 if unknown
	Reasons  []Reason
}

func (d *Decision) because(code, format string, args ...any) {
	d.Reasons = append(d.Reasons, Reason{code, fmt.Sprintf(format, args...)})
}

// Decide returns how many instances a group should have.
func Decide(s State) Decision {
	d := Decision{Target: s.Instances}
	if s.Instances <= 0 || s.Now.Instances <= 0 {
		d.because(ReasonUnknown, "the current instance count is unknown")
		return d
	}
	s.rules(&d)
	if s.Group == Workers && len(d.Reasons) == 0 {
		s.shrink(&d, s.Group.limits())
	} else if s.Group != Workers && s.Now.Load > 0 {
		s.forecast(&d)
	}
	s.Limited.explain(&d, s.Group.limits().queue)
	s.suggestReplicas(&d)

	least, most := s.bounds()
	// Instances above the maximum stay until they are not needed: bounds never force a scale-in.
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
		d.because(ReasonLatency, "latency is %v, above the threshold of %v",
			now.Latency.Round(time.Millisecond), l.latency)
	}
	if l.queue > 0 && now.Queue > l.queue {
		d.because(ReasonQueue, "the queued work equals %d short documents, above the threshold of %d",
			now.Queue, l.queue)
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
	case cpu <= utilisation && s.scaleOutHadNoEffect():
		d.because(ReasonInVain, "the last scale-up did not help, and CPU is not the bottleneck")
	default:
		d.Target = grown
	}
}

// scaleOutHadNoEffect reports whether the group has scaled out since it exceeded its limits, without effect.
func (s *State) scaleOutHadNoEffect() bool {
	l := s.Group.limits()
	for i := len(s.Recent) - 1; i >= 0; i-- {
		r := &s.Recent[i]
		slow, long := l.latency > 0 && r.Latency > l.latency, l.queue > 0 && r.Queue > l.queue
		if !slow && !long {
			return false
		}
		if l.grow(r.Instances) <= s.Instances {
			const helped = .9
			return (!slow || float64(s.Now.Latency) > helped*float64(r.Latency)) &&
				(!long || float64(s.Now.Queue) > helped*float64(r.Queue))
		}
	}
	return false
}

// forecast scales out or in for the forecast load.
func (s *State) forecast(d *Decision) {
	l, n := s.Group.limits(), float64(s.Instances)
	load := s.Forecast.Load
	if l.cpu > 0 && s.Now.Peak > crowded*float64(s.Now.Instances) {
		load = max(load, s.Now.Peak) // a spike that no forecast predicted
	}
	d.Required = load / utilisation * margin
	settled := l.cpu > 0 || s.Since >= l.coolDown
	switch {
	case d.Required > growPast*n && settled:
		d.because(ReasonForecast, "the forecast load equals %.1f fully used instances and requires %d",
			load, ceil(d.Required))
		d.Target = max(d.Target, ceil(d.Required))
	case len(d.Reasons) == 0:
		s.shrink(d, l)
	}
}

// shrink removes the instances that neither the current load, the last minutes nor the forecast needs.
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
		d.because(ReasonBounds, "%d would suffice, but the minimum is %d", to, least)
		return
	}
	switch to = max(to, least); {
	case to >= s.Instances:
	case s.Unsettled != "":
		d.because(ReasonUnsettled, "%d would suffice, but %s", to, s.Unsettled)
	case s.Since < l.coolDown:
		d.because(ReasonCoolDown, "%d would suffice, but the last change was %v ago",
			to, s.Since.Round(time.Second))
	case held > to:
		d.because(ReasonMemory, "%d would suffice, but memory usage requires %d", to, held)
		d.Target = held
	default:
		d.because(code, "the load equals %.1f fully used instances and requires %d", load, to)
		d.Target = to
	}
}

func ceil(x float64) int { return int(math.Ceil(x - 1e-9)) }
