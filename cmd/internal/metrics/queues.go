package metrics

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"granary.dev/granary/internal/fair"
	"granary.dev/granary/internal/waits"
)

// Gate registers the metrics of a node's CPU gate, and of all other waits (B6).
func (r *Registry) Gate(gate *fair.Gate) error {
	fields := []field[*fair.Gate]{gauge("granary_background_share_ratio",
		"Part of the cores that background work may use. It falls from 1 to 0.1 while requests would wait for a CPU.",
		(*fair.Gate).BackgroundShare)}

	add := func(name, help string, kind prometheus.ValueType, value func(fair.Stats) float64) {
		desc := prometheus.NewDesc(name, help, []string{"queue"}, nil)
		for _, queue := range []*fair.Queue{gate.Search, gate.Read, gate.Scan, gate.Load} {
			read := func(*fair.Gate) float64 { return value(queue.Stats()) }
			fields = append(fields, field[*fair.Gate]{desc, kind, read, []string{queue.Name()}})
		}
	}
	add("granary_queue_waiting", "Requests that wait for a core in a fair queue: search, read, scan, load.",
		prometheus.GaugeValue, func(s fair.Stats) float64 { return float64(s.Waiting) })
	add("granary_queue_wait_seconds_total", "Time that requests have waited in a fair queue.",
		prometheus.CounterValue, func(s fair.Stats) float64 { return s.WaitTime.Seconds() })
	add("granary_queue_rejections_total", "Requests rejected with BUSY because their tenant had too many in a queue.",
		prometheus.CounterValue, func(s fair.Stats) float64 { return float64(s.Rejected) })

	fields = append(fields, waitFields()...)
	return r.register(&statsCollector[*fair.Gate]{func() *fair.Gate { return gate }, fields})
}

func waitFields() (fields []field[*fair.Gate]) {
	add := func(name, help string, value func(count int64, sum time.Duration) float64) {
		desc := prometheus.NewDesc(name, help, []string{"resource"}, nil)
		for _, resource := range waits.Resources {
			read := func(*fair.Gate) float64 { return value(resource.Total()) }
			fields = append(fields, field[*fair.Gate]{desc, prometheus.CounterValue, read, []string{string(resource)}})
		}
	}

	add("granary_waits_total", "Waits for a core, a slot, a parser, memory, a connection or a service.",
		func(count int64, _ time.Duration) float64 { return float64(count) })
	add("granary_wait_seconds_total", "Time spent in waits for a resource. Traces show each as a span wait_RESOURCE.",
		func(_ int64, sum time.Duration) float64 { return sum.Seconds() })
	return fields
}
