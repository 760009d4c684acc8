package metrics

import (
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"granary.dev/granary/gateway"
	"granary.dev/granary/gateway/caller"
)

// callBuckets returns the latency buckets, in seconds. They are finer below the goal of 0.2 s (D5), and one is
// at the alert threshold of 2 s (F4).
func callBuckets() []float64 {
	return []float64{.0005, .001, .0025, .005, .01, .025, .05, .1, .2, .5, 1, 2, 5, 10, 30, 60}
}

// Calls records the outcome and latency of API calls. It implements [gateway.Observer].
type Calls struct {
	requests *prometheus.CounterVec // by method and code
	errors   *prometheus.CounterVec // by reason
	seconds  *prometheus.HistogramVec
	refused  *prometheus.CounterVec // rejected credentials, by cause
	tenants  *prometheus.CounterVec // calls of the listed tenants, by outcome

	methods sync.Map // method name to *method, only for methods that this server has
	reasons boundedLabel
	listed  map[string]*tenantCounters
}

// method caches the series of one API method that nearly every call updates.
type method struct {
	succeeded prometheus.Counter
	seconds   prometheus.Observer // nil for streams
}

// tenantCounters are the series of a listed tenant.
type tenantCounters struct{ ok, refused, failed prometheus.Counter }

func newCalls(tenants []string) *Calls {
	c := &Calls{
		requests: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "granary_api_requests_total",
			Help: "Completed API requests, including operators'. The code is ok, not_modified or an error code.",
		}, []string{"method", "code"}),
		errors: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "granary_api_errors_total",
			Help: "API errors by reason.",
		}, []string{"reason"}),
		seconds: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name:    "granary_api_request_duration_seconds",
			Help:    "API request latency, excluding streams.",
			Buckets: callBuckets(),
		}, []string{"method"}),
		refused: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "granary_authentication_failures_total",
			Help: "Rejected credentials by failed check: missing, malformed, signature, issuer, audience, time, claims, api_key, no_tenant, other.",
		}, []string{"cause"}),
		tenants: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "granary_tenant_requests_total",
			Help: "API requests of the tenants in metrics.tenants: ok, refused (client errors and rate limits), failed (server errors).",
		},
			[]string{"tenant", "outcome"}),
		reasons: boundedLabel{limit: maxReasons},
		listed:  make(map[string]*tenantCounters),
	}
	for _, cause := range []string{caller.CauseMissing, caller.CauseMalformed, caller.CauseSignature, caller.CauseIssuer, caller.CauseAudience,
		caller.CauseTime, caller.CauseClaims, caller.CauseKey, caller.CauseTenant, caller.CauseOther} {
		c.refused.WithLabelValues(cause)
	}
	for _, id := range tenants {
		of := func(outcome string) prometheus.Counter { return c.tenants.WithLabelValues(id, outcome) }
		c.listed[id] = &tenantCounters{of("ok"), of("refused"), of("failed")}
	}
	return c
}

func (c *Calls) collectors() []prometheus.Collector {
	return []prometheus.Collector{c.requests, c.errors, c.seconds, c.refused, c.tenants}
}

// Called implements [gateway.Observer].
func (c *Calls) Called(o gateway.Outcome) {
	m := c.method(o)
	if m.seconds != nil {
		observe(m.seconds, o.Took, o.Trace)
	}
	if o.Code == "ok" {
		m.succeeded.Inc()
	} else {
		c.requests.WithLabelValues(o.Method, o.Code).Inc()
	}
	if o.Reason != "" {
		c.errors.WithLabelValues(c.reasons.of(o.Reason)).Inc()
	}
	if t := c.listed[o.Tenant]; t != nil {
		t.count(o.Code)
	}
}

func (c *Calls) method(o gateway.Outcome) *method {
	if m, ok := c.methods.Load(o.Method); ok {
		return m.(*method)
	}
	first := &method{succeeded: c.requests.WithLabelValues(o.Method, "ok")}
	if !o.Stream {
		first.seconds = c.seconds.WithLabelValues(o.Method)
	}
	m, _ := c.methods.LoadOrStore(o.Method, first)
	return m.(*method)
}

// observe records a duration, with the trace id as an exemplar if there is one.
func observe(o prometheus.Observer, took time.Duration, trace string) {
	if e, ok := o.(prometheus.ExemplarObserver); ok && trace != "" {
		e.ObserveWithExemplar(took.Seconds(), prometheus.Labels{"trace_id": trace})
		return
	}
	o.Observe(took.Seconds())
}

// CredentialRefused implements [gateway.Observer].
func (c *Calls) CredentialRefused(cause string) { c.refused.WithLabelValues(cause).Inc() }

func (t *tenantCounters) count(code string) {
	switch code {
	case "ok", "not_modified":
		t.ok.Inc()
	case "internal", "unavailable", "unknown", "data_loss", "deadline_exceeded":
		t.failed.Inc()
	default:
		t.refused.Inc()
	}
}

// maxReasons exceeds the number of reasons in internal/domain/apierror/reasons.go.
const maxReasons = 150

// boundedLabel limits the cardinality of a label. A node of a later version may return unknown reasons, and those
// beyond the limit are counted as "other".
type boundedLabel struct {
	limit int
	mu    sync.RWMutex
	known map[string]bool
}

func (w *boundedLabel) of(word string) string {
	w.mu.RLock()
	ok := w.known[word]
	w.mu.RUnlock()
	if ok {
		return word
	}
	if !isReason(word) {
		return "other"
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if !w.known[word] && len(w.known) >= w.limit {
		return "other"
	}
	if w.known == nil {
		w.known = make(map[string]bool)
	}
	w.known[word] = true
	return word
}

// isReason reports whether a text has the form of a stable reason.
func isReason(s string) bool {
	for i := range len(s) {
		if c := s[i]; (c < 'A' || c > 'Z') && (c < '0' || c > '9' || i == 0) && c != '_' {
			return false
		}
	}
	return len(s) > 0 && len(s) <= 64
}
