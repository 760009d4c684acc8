package backtest

import (
	"math"
	"time"

	"granary.dev/granary/cluster/scaling"
)

// pulse is a group's CPU use in the last five minutes, newest first.
type pulse struct {
	beats   []scaling.Beat
	latency float64 // mean of a minute or so
}

// beat records one step, which lasts one beat.
func (p *pulse) beat(m moment, nodes int) {
	if len(p.beats) < scaling.Beats {
		p.beats = append(p.beats, scaling.Beat{})
	}
	copy(p.beats[1:], p.beats)
	p.beats[0] = scaling.Beat{Used: m.used * float64(nodes), Nodes: nodes}
	p.latency += (float64(m.latency) - p.latency) * (1 - math.Exp(-float64(Step)/float64(time.Minute)))
}

// load returns the exact mean load.
func (p *pulse) load() float64 {
	sum := 0.
	for _, b := range p.beats {
		sum += b.Used / float64(len(p.beats))
	}
	return sum
}

// reading returns what the remaining nodes report; the samples of removed nodes are lost.
func (p *pulse) reading(ready int) scaling.Reading {
	var beats [scaling.Beats]scaling.Beat
	for i, b := range p.beats {
		if b.Nodes > ready {
			b = scaling.Beat{Used: b.Used * float64(ready) / float64(b.Nodes), Nodes: ready}
		}
		beats[i] = b
	}
	r := scaling.Reading{Instances: ready, Latency: time.Duration(p.latency)}
	r.Use(beats[:len(p.beats)])
	return r
}
