package metrics

import (
	"github.com/prometheus/client_golang/prometheus"

	"granary.dev/granary/internal/breaker"
)

// breakers shows the breakers that there are at a scrape: each comes to be with the first call.
type breakers struct {
	states  func() []breaker.State
	metrics []breakerMetric
	calls   *prometheus.Desc
}

type breakerMetric struct {
	desc *prometheus.Desc
	kind prometheus.ValueType
	of   func(breaker.State) float64
}

// Breakers shows the services that the node calls, and whether it does (E1).
func (r *Registry) Breakers(states func() []breaker.State) error {
	labels := []string{"service", "operation"}
	metric := func(name, help string, kind prometheus.ValueType, of func(breaker.State) float64) breakerMetric {
		return breakerMetric{prometheus.NewDesc(name, help, labels, nil), kind, of}
	}
	return r.register(&breakers{states, []breakerMetric{
		metric("granary_breaker_open", "1 while a service that failed is left alone, but for a few calls that try it.", prometheus.GaugeValue,
			func(s breaker.State) float64 { return truth(s.Phase != breaker.Closed) }),
		metric("granary_breaker_opened_total", "Times a service began to be left alone.", prometheus.CounterValue,
			func(s breaker.State) float64 { return float64(s.Opened) }),
		metric("granary_breaker_failed_checks", "Checks in a row that did not find a service back that is left alone; 0 while it is not.", prometheus.GaugeValue,
			func(s breaker.State) float64 { return float64(s.Unseen) }),
		metric("granary_breaker_retries_total", "Calls that were made once more.", prometheus.CounterValue,
			func(s breaker.State) float64 { return float64(s.Retries) }),
		metric("granary_breaker_calls_in_flight", "Calls under way.", prometheus.GaugeValue,
			func(s breaker.State) float64 { return float64(s.Underway) }),
	}, prometheus.NewDesc("granary_breaker_calls_total",
		"Calls of other services: answered, failed, refused (not made since the service failed), crowded (not made since too many were under way).",
		append(labels, "outcome"), nil)})
}

// Describe implements prometheus.Collector.
func (b *breakers) Describe(ch chan<- *prometheus.Desc) {
	for _, m := range b.metrics {
		ch <- m.desc
	}
	ch <- b.calls
}

// Collect implements prometheus.Collector.
func (b *breakers) Collect(ch chan<- prometheus.Metric) {
	for _, s := range b.states() {
		for _, m := range b.metrics {
			ch <- prometheus.MustNewConstMetric(m.desc, m.kind, m.of(s), s.Service, s.Operation)
		}
		for outcome, n := range map[string]int64{"answered": s.Worked, "failed": s.Failures, "refused": s.Refused, "crowded": s.Crowded} {
			ch <- prometheus.MustNewConstMetric(b.calls, prometheus.CounterValue, float64(n), s.Service, s.Operation, outcome)
		}
	}
}
