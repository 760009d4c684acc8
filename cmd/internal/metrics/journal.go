package metrics

import (
	"context"
	"errors"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/domain/tenant"
	"granary.dev/granary/internal/tracing"
)

// Appends records the outcome and latency of journal commits.
type Appends struct {
	ended   map[string]prometheus.Counter
	all     *prometheus.CounterVec
	seconds prometheus.Histogram
}

// The outcomes of a journal commit, as label values.
const (
	appendCommitted   = "committed"
	appendFenced      = "fenced"   // another activation owns the grain: nothing was written
	appendInDoubt     = "in_doubt" // the response was lost, so the outcome is unknown
	appendUnavailable = "unavailable"
	appendCancelled   = "cancelled" // canceled before it began
	appendFailed      = "failed"
)

func newAppends() *Appends {
	a := &Appends{
		ended: make(map[string]prometheus.Counter),
		all: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "granary_journal_appends_total",
			Help: "Journal commits: committed, fenced (rejected from a previous owner), in_doubt (outcome unknown), unavailable, cancelled, failed.",
		}, []string{"outcome"}),
		seconds: prometheus.NewHistogram(prometheus.HistogramOpts{
			Name:    "granary_journal_append_duration_seconds",
			Help:    "Journal commit latency.",
			Buckets: []float64{.0005, .001, .0025, .005, .01, .025, .05, .1, .25, .5, 1, 2.5, 5},
		}),
	}
	for _, o := range []string{appendCommitted, appendFenced, appendInDoubt, appendUnavailable, appendCancelled, appendFailed} {
		a.ended[o] = a.all.WithLabelValues(o)
	}
	return a
}

func (a *Appends) collectors() []prometheus.Collector {
	return []prometheus.Collector{a.all, a.seconds}
}

// Appender commits to journals.
type Appender interface {
	Append(ctx context.Context, f storeapi.Fence, b storeapi.Batch) error
}

// Observe commits a batch to a store, and records the outcome in the metrics and in a span.
func (a *Appends) Observe(ctx context.Context, store Appender, f storeapi.Fence, b storeapi.Batch) error {
	start := time.Now()
	ctx, span := tracing.Start(ctx, "journal_commit")
	span.SetInt("events", len(b.Events))

	err := store.Append(ctx, f, b)

	a.Ended(err, time.Since(start))
	span.End(commitFailure(err))
	return err
}

// commitFailure returns the status of a commit's span.
func commitFailure(err error) string {
	switch {
	case err == nil:
		return ""
	case errors.Is(err, storeapi.ErrFenced):
		return "FENCED"
	case errors.Is(err, storeapi.ErrInDoubt):
		return "IN_DOUBT"
	}
	return "NOT_COMMITTED"
}

// Ended records one commit.
func (a *Appends) Ended(err error, took time.Duration) {
	a.seconds.Observe(took.Seconds())
	a.ended[appendOutcome(err)].Inc()
}

func appendOutcome(err error) string {
	switch {
	case err == nil:
		return appendCommitted
	case errors.Is(err, storeapi.ErrFenced):
		return appendFenced
	case errors.Is(err, storeapi.ErrInDoubt):
		return appendInDoubt
	case errors.Is(err, context.Canceled), errors.Is(err, context.DeadlineExceeded):
		return appendCancelled
	case errors.Is(err, storeapi.ErrUnavailable):
		return appendUnavailable
	}
	return appendFailed
}

// Leases counts this node's requests for rate limit tokens.
type Leases struct{ requests *prometheus.CounterVec }

func newLeases() *Leases {
	l := &Leases{prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "granary_token_lease_requests_total",
		Help: "Requests for rate limit tokens by meter (calls, vector-operations, credential, end-user-calls, end-user-vector-operations, visitor-calls, chat-budget) and outcome: granted, refused, returned (unused tokens), failed.",
	}, []string{"meter", "outcome"})}
	for _, m := range []tenant.Meter{tenant.MeterCalls, tenant.MeterVectors} {
		for _, o := range []string{"granted", "refused", "returned", "failed"} {
			l.requests.WithLabelValues(string(m), o)
		}
	}
	return l
}

// Ended records the outcome of one request.
func (l *Leases) Ended(m tenant.Meter, q tenant.TokenRequest, a tenant.TokenLease, err error) {
	outcome := "granted"
	switch {
	case err != nil:
		outcome = "failed"
	case q.Want == 0:
		outcome = "returned"
	case a.Window == q.Window && a.Held <= q.Held, a.Held == 0:
		outcome = "refused"
	}
	l.requests.WithLabelValues(string(m.Kind()), outcome).Inc()
}
