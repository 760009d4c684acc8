package scaling

import "time"

const (
	// BeatEvery is the period of one value of a [Pulse].
	BeatEvery = 15 * time.Second
	// Beats is how many values a pulse has: five minutes.
	Beats = 20

	beatsAMinute = int(time.Minute / BeatEvery)
)

// Pulse is a node's recent CPU utilization, newest first. It is shorter if the node started recently.
type Pulse []float64

// Beat prepends a value.
func (p Pulse) Beat(used float64) Pulse {
	return append(Pulse{used}, p[:min(len(p), Beats-1)]...)
}

// Beat is the CPU use of a group's nodes in one step of their pulses.
type Beat struct {
	Used  float64 // CPU, in instances
	Nodes int     // nodes that reported it
}

// Sum adds up the pulses of nodes.
func Sum(nodes []Pulse) []Beat {
	var out []Beat
	for _, p := range nodes {
		for i, v := range p[:min(len(p), Beats)] {
			if i == len(out) {
				out = append(out, Beat{})
			}
			out[i].Used, out[i].Nodes = out[i].Used+v, out[i].Nodes+1
		}
	}
	return out
}

// Reading holds a group's current metrics; unknown ones are zero. Loads are in instances at full CPU utilization.
type Reading struct {
	Instances int           // that serve
	Load      float64       // mean of the last five minutes
	Peak      float64       // in the last 15 seconds
	Highest   float64       // in the busiest 15 seconds of the last five minutes
	Steady    float64       // CPU utilization in the quietest of these minutes
	Latency   time.Duration // mean latency in the last minute
	Queue     int           // units of work that wait for CPU
	Memory    float64       // instances' worth of memory in use
	Newest    time.Time     // when the last of the instances started
}

// Use sets the loads from beats, which are newest first.
func (r *Reading) Use(beats []Beat) {
	r.Load, r.Peak, r.Highest, r.Steady = 0, 0, 0, 0
	for i, b := range beats {
		if i == 0 {
			r.Peak = b.Used
		}
		r.Load += b.Used / float64(len(beats))
		r.Highest = max(r.Highest, b.Used)
	}
	if len(beats) < Beats {
		return // less than five minutes of data
	}
	r.Steady = 1
	for i := 0; i < Beats; i += beatsAMinute {
		var minute Beat
		for _, b := range beats[i : i+beatsAMinute] {
			minute.Used, minute.Nodes = minute.Used+b.Used, minute.Nodes+b.Nodes
		}
		r.Steady = min(r.Steady, minute.Used/float64(minute.Nodes))
	}
}

// Sample converts the reading to a history sample.
func (r *Reading) Sample() Sample {
	return Sample{Instances: r.Instances, Load: r.Load, Latency: r.Latency, Queue: r.Queue}
}
