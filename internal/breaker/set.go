// Package breaker keeps a node from asking services that do not answer: databases, vector
// stores, whatever is called over a network.
//
// It decides whether a call is made at all. What its outcome means is the word of whoever
// calls ([Rules]): a service that refuses a request works, and a caller that gives up says
// nothing of it.
//
// # What always holds
//
// An open breaker refuses at once, and its error says when the next call is let through. As
// many calls as must succeed to close it are under way at most then, and one that ends
// without an outcome makes room for another. No call is held back for longer than the pause
// of its breaker, and where a probe finds the service back, not for that long.
//
// Calls are tried again only by [Breaker.Retry], within the deadline of the caller and one
// budget for the whole node, so that retries are never what keeps a service down. The first
// error is what a caller gets in the end.
//
// What a service said appears nowhere, because it may repeat what it was asked: states and
// logs have the kind of an error.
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
	ExternalAPI = "external_api" // models and key services
	Database    = "database"
	Cache       = "cache"
)

// Services returns the names of all of them.
func Services() []string { return []string{Cache, Database, ExternalAPI, VectorStore} }

// Numbers say when breakers of a service open and close, and how many calls it gets.
type Numbers struct {
	Failures  int           // so many in a row open one
	Pause     time.Duration // how long it refuses all calls then
	Successes int           // so many in a row close it
	AtOnce    int           // most calls of one operation under way; 0: any number
	Wait      time.Duration // how long a call waits while there are that many
}

// Defaults returns the numbers of each service, under "" those of all others.
func Defaults() map[string]Numbers {
	return map[string]Numbers{
		"":          {Failures: 5, Pause: time.Minute, Successes: 3},
		VectorStore: {Failures: 3, Pause: 30 * time.Second, Successes: 2},
		ExternalAPI: {Failures: 5, Pause: 2 * time.Minute, Successes: 3},
		Database:    {Failures: 2, Pause: time.Minute, Successes: 1},
	}
}

// Config sets up a [Set].
type Config struct {
	// Numbers by service, or by "service:operation" for one operation. What is zero is as in
	// [Defaults].
	Numbers map[string]Numbers
	// Logger is told when a breaker opens and closes; nil discards.
	Logger *slog.Logger
	// Trace is told of each call that is made. It returns the context for it, and who hears what
	// sort of failure it ended with, "" for none; nil: nobody wants to know.
	Trace func(ctx context.Context, service, operation string) (context.Context, func(failure string))
}

// Set has the breakers of one node. Make it with [New], and close it. A nil *Set has none:
// what is called through it is always called.
type Set struct {
	log     *slog.Logger
	numbers map[string]Numbers
	retries budget.Budget
	trace   func(ctx context.Context, service, operation string) (context.Context, func(failure string))

	mu       sync.Mutex
	circuits map[string]*circuit
	closed   bool
	ended    sync.WaitGroup // of probes
}

// Retries may be a tenth of all calls under way that may be repeated, and a few in any case.
const (
	retryShare = .1
	retryFew   = 3
)

// New makes a set without breakers.
func New(c Config) *Set {
	log := cmp.Or(c.Logger, slog.New(slog.DiscardHandler))
	return &Set{log: log, numbers: c.Numbers, trace: c.Trace, circuits: make(map[string]*circuit),
		retries: budget.NewBuilder().WithMaxRate(retryShare).WithMinConcurrency(retryFew).Build()}
}

// For returns the breaker of an operation of a service: all who name the same share it. Both
// names appear in metrics, so there are only a few.
func (s *Set) For(service, operation string) *Breaker {
	if s == nil {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	name := service + ":" + operation
	c := s.circuits[name]
	if c == nil {
		c = newCircuit(s, service, operation, s.numbersOf(service, name))
		s.circuits[name] = c
	}
	return &Breaker{circuit: c}
}

func (s *Set) numbersOf(service, name string) Numbers {
	usual := Defaults()
	n, own := usual[service]
	if !own {
		n = usual[""]
	}
	for _, set := range []Numbers{s.numbers[service], s.numbers[name]} {
		n = Numbers{Failures: cmp.Or(set.Failures, n.Failures), Pause: cmp.Or(set.Pause, n.Pause), Successes: cmp.Or(set.Successes, n.Successes),
			AtOnce: cmp.Or(set.AtOnce, n.AtOnce), Wait: cmp.Or(set.Wait, n.Wait)}
	}
	return n
}

// States returns what each breaker is like, in the order of their names.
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

// Close ends all probes. Calls may go on: without a probe a breaker tries again after its
// pause. It may be called again.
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
	s.ended.Wait()
}

// start runs f beside the caller, unless the set is closed.
func (s *Set) start(f func()) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return false
	}
	s.ended.Go(f)
	return true
}
