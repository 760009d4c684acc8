package metrics

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"
	"go.uber.org/goleak"

	"granary.dev/granary/actors"
	"granary.dev/granary/cluster"
	"granary.dev/granary/gateway"
	"granary.dev/granary/gateway/audit"
	"granary.dev/granary/internal/breaker"
	"granary.dev/granary/internal/cache"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/auditchain"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/domain/tenant"
	"granary.dev/granary/internal/fair"
	"granary.dev/granary/storage/embedded"
	"granary.dev/granary/storage/postgres"
	"granary.dev/granary/storage/redis"
	"granary.dev/granary/storage/sealed"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func newRegistry(t *testing.T, tenants ...string) *Registry {
	t.Helper()
	r, err := New("v1", "n1", tenants)
	if err != nil {
		t.Fatal(err)
	}
	return r
}

// fullRegistry returns a registry with the metrics of a node's components.
func fullRegistry(t *testing.T) *Registry {
	t.Helper()
	r := newRegistry(t, "acme")
	store, err := embedded.Open(t.Context(), embedded.Config{Dir: filepath.Join(t.TempDir(), "data")})
	if err != nil {
		t.Fatal(err)
	}
	log, err := audit.Open(audit.Config{Dir: filepath.Join(t.TempDir(), "audit"), Node: "n1", Store: store})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := errors.Join(log.Close(context.Background()), store.Close()); err != nil {
			t.Error(err)
		}
	})
	err = errors.Join(
		r.Encryption(func() sealed.Stats {
			return sealed.Stats{Seal: 1, Keys: 2, Unknown: 3, Tampered: 4, Unsealed: 5, Destroyed: 6}
		}),
		r.Audit(
			log,
			1<<30,
		),
		r.Trail(func() auditchain.Stats { return auditchain.Stats{} }),
		r.Gate(fair.NewGate(1)),
		r.Grains(func() actors.Stats { return actors.Stats{} }),
		r.Cluster(
			func() cluster.Stats { return cluster.Stats{} },
			true,
		),
		r.Tokens(noTokens{}),
		r.RequestMemory(func() (int64, int) { return 5, 6 }),
		r.Gateway(func() int64 { return 3 }, func() int64 { return 4 }),
		r.Breakers(func() []breaker.State {
			return []breaker.State{
				{Service: "external_api", Operation: "embedding", Phase: breaker.Open, Failures: 5, RejectedOpen: 7},
				{Service: "cache", Operation: "get", Phase: breaker.Closed},
			}
		}),
		r.Cache(func() cache.Stats {
			return cache.Stats{
				Answers: cache.Counts{Hits: 1, Misses: 2},
				Shared:  cache.SharedStats{Answers: cache.Counts{Hits: 3, Misses: 4}},
			}
		}, func() (notModified, got int64) { return 5, 6 }),
		r.Redis((*redis.Client)(nil).Stats),
		r.Database(func() postgres.Stats {
			return postgres.Stats{Bulk: postgres.PoolStats{Waited: 7, WaitTime: 1500 * time.Millisecond}}
		}),
	)
	if err != nil {
		t.Fatal(err)
	}
	r.Calls.Called(gateway.Outcome{
		Method: "granary.v1.SearchService/Search",
		Tenant: "acme",
		Code:   "unavailable",
		Reason: apierror.ReasonUnavailable,
		Took:   time.Second,
	})
	return r
}

type noTokens struct{}

func (noTokens) Credited() int64 { return 0 }
func (noTokens) Tenants() int64  { return 0 }

// F1: names, units and help texts follow the Prometheus conventions.
func TestF1_MetricsKeepPrometheusConventions(t *testing.T) {
	problems, err := testutil.GatherAndLint(fullRegistry(t).reg)
	if err != nil {
		t.Fatal(err)
	}
	for _, p := range problems {
		t.Errorf("%s: %s", p.Metric, p.Text)
	}
}

// D1: each level of the cache has its own counts.
func TestD1_HitsAndMissesAreShownByLevel(t *testing.T) {
	const want = `
# HELP granary_cache_hits_total Cache hits by level (memory, redis, http) and kind: answers (search results), questions (query embeddings), reads (conditional GETs).
# TYPE granary_cache_hits_total counter
granary_cache_hits_total{kind="answers",level="memory"} 1
granary_cache_hits_total{kind="answers",level="redis"} 3
granary_cache_hits_total{kind="questions",level="memory"} 0
granary_cache_hits_total{kind="questions",level="redis"} 0
granary_cache_hits_total{kind="reads",level="http"} 5
# HELP granary_cache_misses_total Cache misses, by the same levels and kinds as the hits.
# TYPE granary_cache_misses_total counter
granary_cache_misses_total{kind="answers",level="memory"} 2
granary_cache_misses_total{kind="answers",level="redis"} 4
granary_cache_misses_total{kind="questions",level="memory"} 0
granary_cache_misses_total{kind="questions",level="redis"} 0
granary_cache_misses_total{kind="reads",level="http"} 6
`
	if err := testutil.GatherAndCompare(
		fullRegistry(t).reg,
		strings.NewReader(want),
		"granary_cache_hits_total",
		"granary_cache_misses_total",
	); err != nil {
		t.Error(err)
	}
}

func TestE1_BreakersAreShown(t *testing.T) {
	const want = `
# HELP granary_breaker_calls_total Calls to the service: answered, failed, refused (circuit breaker open), crowded (concurrency limit reached).
# TYPE granary_breaker_calls_total counter
granary_breaker_calls_total{operation="embedding",outcome="answered",service="external_api"} 0
granary_breaker_calls_total{operation="embedding",outcome="crowded",service="external_api"} 0
granary_breaker_calls_total{operation="embedding",outcome="failed",service="external_api"} 5
granary_breaker_calls_total{operation="embedding",outcome="refused",service="external_api"} 7
granary_breaker_calls_total{operation="get",outcome="answered",service="cache"} 0
granary_breaker_calls_total{operation="get",outcome="crowded",service="cache"} 0
granary_breaker_calls_total{operation="get",outcome="failed",service="cache"} 0
granary_breaker_calls_total{operation="get",outcome="refused",service="cache"} 0
# HELP granary_breaker_open 1 while the circuit breaker is open or half-open.
# TYPE granary_breaker_open gauge
granary_breaker_open{operation="embedding",service="external_api"} 1
granary_breaker_open{operation="get",service="cache"} 0
`
	if err := testutil.GatherAndCompare(
		fullRegistry(t).reg,
		strings.NewReader(want),
		"granary_breaker_calls_total",
		"granary_breaker_open",
	); err != nil {
		t.Error(err)
	}
}

func TestF4_FailuresAreShownByCause_I2_D4(t *testing.T) {
	const want = `
# HELP granary_encryption_destroyed_reads_total Reads of data whose tenant keys were destroyed. These are not failures.
# TYPE granary_encryption_destroyed_reads_total counter
granary_encryption_destroyed_reads_total 6
# HELP granary_encryption_failures_total Encryption and decryption failures: seal (encrypting), keys (loading keys), unknown_key, tampered (modified or moved), not_sealed (unexpected plaintext).
# TYPE granary_encryption_failures_total counter
granary_encryption_failures_total{cause="keys"} 2
granary_encryption_failures_total{cause="not_sealed"} 5
granary_encryption_failures_total{cause="seal"} 1
granary_encryption_failures_total{cause="tampered"} 4
granary_encryption_failures_total{cause="unknown_key"} 3
# HELP granary_postgres_pool_wait_seconds_total Total time spent waiting for a connection.
# TYPE granary_postgres_pool_wait_seconds_total counter
granary_postgres_pool_wait_seconds_total{pool="across"} 0
granary_postgres_pool_wait_seconds_total{pool="bulk"} 1.5
granary_postgres_pool_wait_seconds_total{pool="commits"} 0
granary_postgres_pool_wait_seconds_total{pool="leases"} 0
# HELP granary_tenant_requests_total API requests of the tenants in metrics.tenants: ok, refused (client errors and rate limits), failed (server errors).
# TYPE granary_tenant_requests_total counter
granary_tenant_requests_total{outcome="failed",tenant="acme"} 1
granary_tenant_requests_total{outcome="ok",tenant="acme"} 0
granary_tenant_requests_total{outcome="refused",tenant="acme"} 0
`
	err := testutil.GatherAndCompare(
		fullRegistry(t).reg,
		strings.NewReader(want),
		"granary_encryption_failures_total",
		"granary_encryption_destroyed_reads_total",
		"granary_postgres_pool_wait_seconds_total",
		"granary_tenant_requests_total",
	)
	if err != nil {
		t.Error(err)
	}
}

// F1: the number of series is bounded, regardless of the number of tenants and their calls.
func TestF1_SeriesAreBounded(t *testing.T) {
	r := newRegistry(t, "listed")
	for i := range 100_000 {
		r.Calls.Called(gateway.Outcome{
			Method: "granary.v1.SearchService/Search",
			Tenant: fmt.Sprint("tenant-", i),
			Code:   "not_found",
			Reason: fmt.Sprintf("REASON_%d", i),
			Took:   time.Duration(i) * time.Microsecond,
		})
	}
	r.Calls.Called(gateway.Outcome{Method: "m", Code: "internal", Reason: "what a \n peer made up"})
	count, err := testutil.GatherAndCount(
		r.reg,
		"granary_api_requests_total",
		"granary_api_errors_total",
		"granary_tenant_requests_total",
		"granary_api_request_duration_seconds",
	)
	if err != nil || count > 4+maxReasons+1+3+2 {
		t.Errorf("%d series, %v", count, err)
	}
	if n := testutil.ToFloat64(r.Calls.errors.WithLabelValues("other")); n != 100_000-maxReasons+1 {
		t.Errorf("%v errors have another reason", n)
	}
	for _, w := range []string{"", "lower", "1", "A B", strings.Repeat("A", 65), "Ä"} {
		if isReason(w) {
			t.Errorf("%q is a reason", w)
		}
	}
	if _, err := New("v", "n", make([]string, MaxTenants+1)); err == nil {
		t.Error("more tenants than may be are listed")
	}
}

func TestF1_OutcomesOfAppendsAndLeasesAreCounted(t *testing.T) {
	r := newRegistry(t)
	for want, err := range map[string]error{
		appendCommitted:   nil,
		appendFenced:      fmt.Errorf("x: %w", storeapi.ErrFenced),
		appendInDoubt:     fmt.Errorf("x: %w: %w", storeapi.ErrInDoubt, context.DeadlineExceeded),
		appendCancelled:   context.Canceled,
		appendUnavailable: storeapi.ErrUnavailable,
		appendFailed:      errors.New("other"),
	} {
		r.Appends.Ended(err, time.Millisecond)
		if n := testutil.ToFloat64(r.Appends.ended[want]); n != 1 {
			t.Errorf("%v: %s is %v", err, want, n)
		}
	}
	for want, c := range map[string]struct {
		q   tenant.TokenRequest
		a   tenant.TokenLease
		err error
	}{
		"granted":  {tenant.TokenRequest{Want: 5, Held: 3, Window: 1}, tenant.TokenLease{Held: 8, Window: 1}, nil},
		"refused":  {tenant.TokenRequest{Want: 5, Held: 3, Window: 1}, tenant.TokenLease{Held: 3, Window: 1}, nil},
		"returned": {tenant.TokenRequest{Held: 1, Window: 1}, tenant.TokenLease{Held: 1, Window: 1}, nil},
		"failed":   {tenant.TokenRequest{Want: 5}, tenant.TokenLease{}, errors.New("away")},
	} {
		r.Leases.Ended(tenant.MeterCalls, c.q, c.a, c.err)
		if n := testutil.ToFloat64(r.Leases.requests.WithLabelValues(string(tenant.MeterCalls), want)); n != 1 {
			t.Errorf("%s is %v", want, n)
		}
	}
}

// F1: the port serves only GET /metrics and the probes. Stop closes it even if a client holds a connection.
func TestF1_PortServesMetricsAndProbesOnly(t *testing.T) {
	r := newRegistry(t)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	notReady := func() error { return errors.New("it starts") }
	s, addr := r.Serve(l, notReady, slog.New(slog.DiscardHandler)), l.Addr().String()
	client := &http.Client{Transport: &http.Transport{}}
	defer client.CloseIdleConnections()
	for request, want := range map[string]int{"GET /metrics": 200, "HEAD /metrics": 200, "POST /metrics": 405, "GET /health": 200, "GET /ready": 503, "GET /": 404, "GET /debug/pprof/": 404, "GET /metrics/x": 404} {
		method, path, _ := strings.Cut(request, " ")
		q, err := http.NewRequest(method, "http://"+addr+path, nil)
		if err != nil {
			t.Fatal(err)
		}
		a, err := client.Do(q)
		if err != nil {
			t.Fatal(err)
		}
		body, _ := io.ReadAll(a.Body)
		_ = a.Body.Close()
		if a.StatusCode != want ||
			request == "GET /metrics" && !strings.Contains(string(body), `granary_build_info{go_version="go`) ||
			request == "GET /ready" && !strings.Contains(string(body), `"reason":"it starts"`) {
			t.Errorf("%s: %d %.200s", request, a.StatusCode, body)
		}
		if a.Header.Get("Cache-Control") != "no-store" {
			t.Errorf("%s: %v", request, a.Header)
		}
	}
	held, err := net.Dial("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	defer held.Close()
	_, _ = io.WriteString(held, "GET /metrics HTTP/1.1\r\n") // an unfinished request
	start := time.Now()
	if err := errors.Join(s.Stop(t.Context()), s.Stop(t.Context())); err != nil || time.Since(start) > 10*stopTimeout {
		t.Errorf("stopped after %v: %v", time.Since(start), err)
	}
	if c, err := net.Dial("tcp", addr); err == nil {
		_ = c.Close()
		t.Error("the port is still open")
	}
}
