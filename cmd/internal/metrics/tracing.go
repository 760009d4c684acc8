package metrics

import "granary.dev/granary/cmd/internal/otlp"

// Tracing registers the number of spans that ended, and of those that the collector accepted.
func (r *Registry) Tracing(stats func() otlp.Stats) error {
	return r.register(&statsCollector[otlp.Stats]{stats, []field[otlp.Stats]{
		counter("granary_tracing_spans_total", "Sampled spans that ended on this node.", func(s otlp.Stats) int64 {
			return s.Ended
		}),
		counter("granary_tracing_spans_sent_total",
			"Spans accepted by the trace collector. The rest are pending or dropped.",
			func(s otlp.Stats) int64 { return s.Sent }),
	}})
}
