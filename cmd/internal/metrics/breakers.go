package metrics

import (
	"github.com/prometheus/client_golang/prometheus"

	"granary.dev/granary/internal/breaker"
)

// breakers collects the circuit breakers that exist at scrape time. Each is created on its first call.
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

// Breakers registers the metrics of the circuit breakers for the services that the node calls (E1).
func (r *Registry) Breakers(states func() []breaker.State) error {
	labels := []string{"service", "operation"}
	metric := func(name, help string, kind prometheus.ValueType, of func(breaker.State) float64) breakerMetric {
		return breakerMetric{prometheus.NewDesc(name, help, labels, nil), kind, of}
	}
	return r.register(&breakers{
		states,
		[]breakerMetric{
			metric("granary_breaker_open", "1 while the circuit breaker is open or half-open.", prometheus.GaugeValue,
				func(s breaker.State) float64 { return boolValue(s.Phase != breaker.Closed) }),
			metric("granary_breaker_opened_total", "Times the circuit breaker opened.", prometheus.CounterValue,
				func(s breaker.State) float64 { return float64(s.Opened) }),
			metric(
				"granary_breaker_failed_checks",
				"Consecutive failed health probes of the database or vector store, or 0 while the circuit breaker is closed.",
				prometheus.GaugeValue,
				func(s breaker.State) float64 { return float64(s.FailedProbes) },
			),
			metric("granary_breaker_retries_total", "Retried calls to the service.", prometheus.CounterValue,
				func(s breaker.State) float64 { return float64(s.Retries) }),
			metric("granary_breaker_calls_in_flight", "Calls to the service in flight.", prometheus.GaugeValue,
				func(s breaker.State) float64 { return float64(s.InFlight) }),
		},
		prometheus.NewDesc(
			"granary_breaker_calls_total",
			"Calls to the service: answered, failed, refused (circuit breaker open), crowded (concurrency limit reached).",
			append(labels, "outcome"),
			nil,
		),
	})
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
		for outcome, n := range map[string]int64{"answered": s.Successes, "failed": s.Failures, "refused": s.RejectedOpen, "crowded": s.RejectedFull} {
			ch <- prometheus.MustNewConstMetric(b.calls, prometheus.CounterValue, float64(n), s.Service, s.Operation, outcome)
		}
	}
}
