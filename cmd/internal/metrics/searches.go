package metrics

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"granary.dev/granary/actors/retrieval"
)

// Searches records searches on the nodes that own the knowledge bases.
type Searches struct {
	seconds   *prometheus.HistogramVec
	answers   *prometheus.CounterVec
	fallbacks prometheus.Counter

	all, wait, embed, words, vectors, rerank, texts prometheus.Observer
	answer                                          map[string]prometheus.Counter
}

func newSearches() *Searches {
	s := &Searches{
		seconds: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name: "granary_search_duration_seconds",
			Help: "Search latency on the owner node by step: all (total), wait (queueing), embed, words (keyword search and filters), vectors, rerank, " +
				"texts (loading hits). Cached results report only all.",
			Buckets: []float64{.0001, .00025, .0005, .001, .0025, .005, .01, .025, .05, .1, .25, .5, 1, 2.5, 5, 10},
		}, []string{"step"}),
		answers: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "granary_searches_total",
			Help: "Searches by result: good, doubtful (low confidence), none (no hits).",
		}, []string{"answer"}),
		fallbacks: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "granary_search_fallbacks_total",
			Help: "Searches that used a fallback because a model or the vector store was unavailable, or a rate limit was reached.",
		}),
		answer: make(map[string]prometheus.Counter),
	}
	for step, o := range map[string]*prometheus.Observer{
		"all":     &s.all,
		"wait":    &s.wait,
		"embed":   &s.embed,
		"words":   &s.words,
		"vectors": &s.vectors,
		"rerank":  &s.rerank,
		"texts":   &s.texts,
	} {
		*o = s.seconds.WithLabelValues(step)
	}
	for _, a := range retrieval.Outcomes() {
		s.answer[a] = s.answers.WithLabelValues(a)
	}
	return s
}

func (s *Searches) collectors() []prometheus.Collector {
	return []prometheus.Collector{s.seconds, s.answers, s.fallbacks}
}

// Searched records one search. Steps that did not run are not observed.
func (s *Searches) Searched(t *retrieval.SearchStats) {
	observe(s.all, t.Total, t.Trace)
	observeIfRun(s.wait, t.Wait)
	observeIfRun(s.embed, t.Embed)
	observeIfRun(s.words, t.Keyword)
	observeIfRun(s.vectors, t.Vectors)
	observeIfRun(s.rerank, t.Rerank)
	observeIfRun(s.texts, t.Texts)
	s.answer[t.Outcome].Inc()
	if t.Fallback {
		s.fallbacks.Inc()
	}
}

func observeIfRun(o prometheus.Observer, d time.Duration) {
	if d > 0 {
		o.Observe(d.Seconds())
	}
}
