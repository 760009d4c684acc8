package metrics

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"

	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// The outcomes of a question to the LLM, as label values.
const (
	answerCited    = "cited"
	answerUncited  = "uncited"
	answerNotFound = "not_found"
	answerFailed   = "failed"
)

// Answers records the latency, outcome and token usage of LLM answers. A nil *Answers records nothing.
type Answers struct {
	seconds *prometheus.HistogramVec
	tokens  *prometheus.CounterVec
}

func newAnswers() *Answers {
	a := &Answers{
		seconds: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name:    "granary_answer_duration_seconds",
			Help:    "LLM latency per RAG answer: cited (at least one citation), uncited, not_found (no answer in the hits), failed.",
			Buckets: []float64{.25, .5, 1, 2.5, 5, 10, 25, 60, 120, 300},
		}, []string{"outcome"}),
		tokens: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "granary_answer_tokens_total",
			Help: "LLM tokens as reported by the provider, or else estimated: input, output.",
		}, []string{"kind"}),
	}
	for _, outcome := range []string{answerCited, answerUncited, answerNotFound, answerFailed} {
		a.seconds.WithLabelValues(outcome)
	}
	a.AddTokens(0, 0)
	return a
}

func (a *Answers) collectors() []prometheus.Collector {
	return []prometheus.Collector{a.seconds, a.tokens}
}

// Ended records the outcome and latency of one answer.
func (a *Answers) Ended(outcome v1.AnswerOutcome, took time.Duration) {
	switch outcome {
	case v1.AnswerOutcome_ANSWER_OUTCOME_NOT_FOUND:
		a.observe(answerNotFound, took)
	case v1.AnswerOutcome_ANSWER_OUTCOME_UNCITED:
		a.observe(answerUncited, took)
	default:
		a.observe(answerCited, took)
	}
}

// Failed records an answer that the LLM could not write.
func (a *Answers) Failed(took time.Duration) { a.observe(answerFailed, took) }

func (a *Answers) observe(outcome string, took time.Duration) {
	if a == nil {
		return
	}
	a.seconds.WithLabelValues(outcome).Observe(took.Seconds())
}

// AddTokens adds the tokens that LLM calls have used.
func (a *Answers) AddTokens(input, output int64) {
	if a == nil {
		return
	}
	a.tokens.WithLabelValues("input").Add(float64(max(input, 0)))
	a.tokens.WithLabelValues("output").Add(float64(max(output, 0)))
}
