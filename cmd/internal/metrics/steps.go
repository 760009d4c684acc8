package metrics

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"granary.dev/granary/actors/ingest"
)

// Steps records the duration of ingestion steps.
type Steps struct {
	seconds *prometheus.HistogramVec
	filled  prometheus.Histogram
}

func newSteps() *Steps {
	s := &Steps{filled: prometheus.NewHistogram(prometheus.HistogramOpts{
		Name:    "granary_knowledge_base_creation_duration_seconds",
		Help:    "Initial load time: from a new knowledge base's first document until its queue is first empty with a document ready.",
		Buckets: []float64{.1, .5, 1, 2.5, 5, 10, 30, 60, 300, 900, 3600, 4 * 3600, 24 * 3600},
	})}
	s.seconds = prometheus.NewHistogramVec(prometheus.HistogramOpts{
		Name: "granary_processing_duration_seconds",
		Help: "Duration of successful ingestion steps, excluding queueing: fetch, parse, chunks (storing), words (keyword indexing), vectors " +
			"(embedding up to 20 chunks), index (writing to Qdrant). Also wait (before the first attempt) and document (a whole attempt, with queueing).",
		Buckets: []float64{.001, .0025, .005, .01, .025, .05, .1, .25, .5, 1, 2.5, 5, 10, 30, 60, 120},
	}, []string{"step"})
	for _, step := range ingest.Steps() {
		s.seconds.WithLabelValues(string(step))
	}
	return s
}

// Took records the duration of one step.
func (s *Steps) Took(step ingest.Step, d time.Duration, trace string) {
	observe(s.seconds.WithLabelValues(string(step)), d, trace)
}

// Filled records the duration of a new knowledge base's initial load.
func (s *Steps) Filled(d time.Duration) { s.filled.Observe(d.Seconds()) }
