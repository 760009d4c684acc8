// Package breaker provides circuit breakers for the services that a node calls over the network,
// such as databases and vector stores.
//
// A breaker decides whether a call is made. The caller's [Rules] decide what the outcome means: a
// service that rejects a request is healthy, and a call that its caller abandons does not count.
//
// # Invariants
//
// An open breaker rejects calls immediately, with an error that says when the next call is
// allowed. A half-open breaker allows only as many concurrent calls as must succeed to close it. A
// trial call that ends without an outcome frees its slot. Calls are blocked no longer than the
// breaker's open duration, and less if a probe finds that the service has recovered.
//
// Only [Breaker.Retry] retries calls. It stays within the caller's deadline and within one retry
// budget for the whole node, so retries cannot keep a service down. When retrying ends, the caller
// gets the error of the last call that was made.
//
// States and logs contain only the kind of an error. They never contain the service's response,
// which may quote the request.
package breaker

import (
	"cmp"
	"context"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/failsafe-go/failsafe-go/budget"
)

// The services that a node calls.
const (
	VectorStore = "vector_store"
	ExternalAPI = "external_api" // models and key management services
	Database    = "database"
	Cache       = "cache"
	Bucket      = "bucket"
)

// Services returns the names of all services.
func Services() []string { return []string{Bucket, Cache, Database, ExternalAPI, VectorStore} }

// Settings are the thresholds and the concurrency limit of a service's breakers.
type Settings struct {
	Failures  int           // consecutive failures that open a breaker
	Pause     time.Duration // how long an open breaker rejects all calls
	Successes int           // consecutive successes that close it
	AtOnce    int           // concurrency limit of one operation; 0: unlimited
	Wait      time.Duration // how long a call waits for a concurrency permit
}

// Defaults returns the default settings by service. The key "" applies to all other services.
func Defaults() map[string]Settings {
	return map[string]Settings{
		"":          {Failures: 5, Pause: time.Minute, Successes: 3},
		VectorStore: {Failures: 3, Pause: 30 * time.Second, Successes: 2},
		ExternalAPI: {Failures: 5, Pause: 2 * time.Minute, Successes: 3},
		Bucket:      {Failures: 5, Pause: 30 * time.Second, Successes: 1},
		Database:    {Failures: 2, Pause: time.Minute, Successes: 1},
	}
}

// Config configures a [Set].
type Config struct {
	// Settings holds settings by service, or by "service:operation" for one operation. Zero fields
	// fall back to [Defaults].
	Settings map[string]Settings
	// Logger logs when a breaker opens or closes; nil discards.
	Logger *slog.Logger
	// Trace, if not nil, is called at the start of each call. It returns the call's context and a
	// function that receives the kind of failure, or "" if there was none.
	Trace func(ctx context.Context, service, operation string) (context.Context, func(failure string))
}

// Set holds the breakers of one node. Create it with [New], and close it. A nil *Set returns nil
// breakers, which allow every call.
type Set struct {
	log      *slog.Logger
	settings map[string]Settings
	retries  budget.Budget
	trace    func(ctx context.Context, service, operation string) (context.Context, func(failure string))

	mu       sync.Mutex
	circuits map[string]*circuit
	closed   bool
	probes   sync.WaitGroup // running probe loops
}

// The retry budget is a tenth of the retryable calls in flight, with a small minimum.
const (
	retryBudgetRatio    = .1
	minRetryConcurrency = 3
)

// New returns an empty set.
func New(c Config) *Set {
	log := cmp.Or(c.Logger, slog.New(slog.DiscardHandler))
	return &Set{
		log:      log,
		settings: c.Settings,
		trace:    c.Trace,
		circuits: make(map[string]*circuit),
		retries:  budget.NewBuilder().WithMaxRate(retryBudgetRatio).WithMinConcurrency(minRetryConcurrency).Build(),
	}
}

// For returns the breaker of a service's operation. Callers that use the same names share it. Both
// names are metric labels, so their cardinality must be low.
func (s *Set) For(service, operation string) *Breaker {
	if s == nil {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	name := service + ":" + operation
	c := s.circuits[name]
	if c == nil {
		c = newCircuit(s, service, operation, s.settingsFor(service, name))
		s.circuits[name] = c
	}
	return &Breaker{circuit: c}
}

func (s *Set) settingsFor(service, name string) Settings {
	defaults := Defaults()
	n, own := defaults[service]
	if !own {
		n = defaults[""]
	}
	for _, set := range []Settings{s.settings[service], s.settings[name]} {
		n = Settings{
			Failures:  cmp.Or(set.Failures, n.Failures),
			Pause:     cmp.Or(set.Pause, n.Pause),
			Successes: cmp.Or(set.Successes, n.Successes),
			AtOnce:    cmp.Or(set.AtOnce, n.AtOnce),
			Wait:      cmp.Or(set.Wait, n.Wait),
		}
	}
	return n
}

// States returns the state of each breaker, sorted by name.
func (s *Set) States() []State {
	if s == nil {
		return nil
	}
	circuits := s.all()
	states := make([]State, 0, len(circuits))
	for _, c := range circuits {
		states = append(states, c.state())
	}
	slices.SortFunc(states, func(a, b State) int {
		return cmp.Or(cmp.Compare(a.Service, b.Service), cmp.Compare(a.Operation, b.Operation))
	})
	return states
}

func (s *Set) all() []*circuit {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Collect(maps.Values(s.circuits))
}

// Close stops all probes. It is idempotent. Breakers keep working: without a probe, a breaker
// tries again after its open duration.
func (s *Set) Close() {
	if s == nil {
		return
	}
	s.mu.Lock()
	s.closed = true
	s.mu.Unlock()
	for _, c := range s.all() {
		c.stopProbe()
	}
	s.probes.Wait()
}

// start runs f in a goroutine, unless the set is closed.
func (s *Set) start(f func()) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return false
	}
	s.probes.Go(f)
	return true
}
