package breaker

import (
	"context"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/failsafe-go/failsafe-go/circuitbreaker"

	"granary.dev/granary/client/backoff"
	"granary.dev/granary/internal/fair"
	"granary.dev/granary/internal/waits"
)

// Phase says whether a breaker allows calls.
type Phase string

// The phases.
const (
	Closed   Phase = "closed"    // allows calls
	Open     Phase = "open"      // rejects calls
	HalfOpen Phase = "half_open" // allows a few trial calls, to test whether the service has recovered
)

// State is a snapshot of a breaker and of its cumulative counters.
type State struct {
	Service, Operation string
	Phase              Phase
	Since              time.Time // when the breaker opened; zero while it is closed
	RetryAt            time.Time // when the service is tried next, while the breaker is open
	LastFailure        time.Time // time of the last failure; zero if there was none
	Kind               string    // kind of the last failure; never the service's response

	InFlight     int64 // calls in flight
	Successes    int64 // calls that the service answered
	Failures     int64 // calls that failed
	RejectedOpen int64 // calls rejected because the breaker was open
	RejectedFull int64 // calls rejected by the concurrency limit
	Opened       int64 // transitions from closed to open
	Retries      int64 // calls that were retries

	FailedProbes int64 // consecutive failed probes; 0 while the breaker is closed
}

// outcome is what a finished call shows about the service's health.
type outcome uint8

const (
	unknown outcome = iota // the call does not count
	succeeded
	failed
)

// circuit is the state shared by all callers of one operation.
type circuit struct {
	set                *Set
	service, operation string
	settings           Settings
	permits            *fair.Queue // nil: no concurrency limit

	mu      sync.Mutex
	policy  circuitbreaker.CircuitBreaker[any]
	current State
	// epoch increases with each change of phase. An outcome counts only in the epoch in which its
	// call began: a call from before an outage says nothing about recovery.
	epoch      int
	trialCalls int  // calls of this epoch in flight; limited while half open
	forcedOpen bool // open until forceClose
	probe      func(context.Context) error
	stop       context.CancelFunc // cancels the running probe; nil if none runs
	nextProbe  time.Time          // when the service is probed next
}

func newCircuit(s *Set, service, operation string, n Settings) *circuit {
	c := &circuit{
		set:       s,
		service:   service,
		operation: operation,
		settings:  n,
		current:   State{Service: service, Operation: operation, Phase: Closed},
	}
	c.policy = circuitbreaker.NewBuilder[any]().WithFailureThreshold(
		uint(n.Failures),
	).WithDelay(
		n.Pause,
	).WithSuccessThreshold(
		uint(n.Successes),
	).Build()
	if n.AtOnce > 0 {
		c.permits = fair.New(fair.Config{Name: waits.Breaker, Slots: n.AtOnce})
	}
	return c
}

// startSpan reports the start of a call to the tracer.
func (c *circuit) startSpan(ctx context.Context) (spanCtx context.Context, endSpan func(failure string)) {
	if c.set.trace == nil {
		return ctx, func(string) {}
	}
	return c.set.trace(ctx, c.service, c.operation)
}

func (c *circuit) reject(reason string, retryAt time.Time) *Error {
	return &Error{Service: c.current.Service, Operation: c.current.Operation, Reason: reason, RetryAt: retryAt}
}

// acquirePermit acquires a concurrency permit. Tenants take turns, see [fair.WithTenant].
func (c *circuit) acquirePermit(ctx context.Context) (release func(), err error) {
	if c.permits == nil {
		return func() {}, nil
	}
	if err := c.rejectIfOpen(); err != nil {
		return nil, err // do not wait for a permit only to be rejected
	}

	turn, err := c.permits.Enter(ctx, fair.TenantOf(ctx))
	if err != nil {
		return nil, err
	}

	wait, cancel := context.WithTimeout(ctx, c.settings.Wait)
	defer cancel()
	if turn.TryAcquire() || turn.Acquire(wait) == nil {
		return func() { turn.End() }, nil
	}

	turn.End()
	if err := ctx.Err(); err != nil {
		return nil, err
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	c.current.RejectedFull++
	return nil, c.reject(ReasonFull, time.Now())
}

func (c *circuit) rejectIfOpen() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.current.Phase == Open && !c.retryDue() {
		c.current.RejectedOpen++
		return c.reject(ReasonOpen, c.nextAttempt())
	}
	return nil
}

// retryDue reports whether an open breaker may try again. The caller holds mu.
func (c *circuit) retryDue() bool { return !c.forcedOpen && c.policy.RemainingDelay() == 0 }

// admit allows or rejects a call, and returns the call's epoch.
func (c *circuit) admit(always bool) (epoch int, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.current.Phase == Open && c.retryDue() {
		c.policy.HalfOpen()
		c.syncPhase()
	}
	if !always && (c.current.Phase == Open || c.current.Phase == HalfOpen && c.trialCalls >= c.settings.Successes) {
		c.current.RejectedOpen++
		return 0, c.reject(ReasonOpen, c.nextAttempt())
	}
	c.trialCalls++
	c.current.InFlight++
	return c.epoch, nil
}

// nextAttempt returns when the service is tried next. The caller holds mu.
func (c *circuit) nextAttempt() time.Time {
	if c.forcedOpen {
		return c.nextProbe
	}
	next := time.Now().Add(c.policy.RemainingDelay())
	if c.stop != nil && c.nextProbe.Before(next) {
		next = c.nextProbe
	}
	return next
}

// report records the outcome of a call that began in the given epoch.
func (c *circuit) report(epoch int, result outcome, kind string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.current.InFlight--
	if result == succeeded {
		c.current.Successes++
	}
	if result == failed {
		c.current.Failures++
	}
	if epoch == c.epoch {
		c.trialCalls--
		c.record(result, kind)
	}
}

// record applies an outcome of the current epoch to the policy. The caller holds mu.
func (c *circuit) record(result outcome, kind string) {
	switch result {
	case succeeded:
		if c.current.Phase == Open && !c.forcedOpen { // a probe, or a call with Rules.Always
			c.policy.HalfOpen()
			c.syncPhase()
		}
		c.policy.RecordSuccess()
	case failed:
		c.current.LastFailure, c.current.Kind = time.Now(), kind
		c.policy.RecordFailure()
	default:
		return
	}
	c.syncPhase()
}

// syncPhase adopts the policy's phase and handles the transition. The caller holds mu.
func (c *circuit) syncPhase() {
	before := c.current.Phase
	switch c.policy.State() {
	case circuitbreaker.ClosedState:
		c.current.Phase = Closed
	case circuitbreaker.OpenState:
		c.current.Phase = Open
	case circuitbreaker.HalfOpenState:
		c.current.Phase = HalfOpen
	}
	if c.current.Phase == before {
		return
	}
	c.epoch++
	c.trialCalls = 0
	name := c.current.Service + ":" + c.current.Operation
	switch {
	case c.current.Phase == Closed:
		c.set.log.Info("circuit breaker closed: the service has recovered",
			"breaker", name, "open_for", time.Since(c.current.Since).Round(time.Millisecond))
		c.current.Since, c.current.FailedProbes = time.Time{}, 0
		c.stopProbeLocked()
	case before == Closed:
		c.current.Since = time.Now()
		c.current.Opened++
		c.set.log.Warn("circuit breaker opened: requests to the service are paused",
			"breaker", name, "failure", c.current.Kind)
		c.startProbe()
	}
}

// forceOpen opens the breaker until forceClose.
func (c *circuit) forceOpen(kind string, retryAt time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.current.Failures++
	c.current.LastFailure, c.current.Kind = time.Now(), kind
	c.forcedOpen, c.nextProbe = true, retryAt
	c.policy.Open()
	c.syncPhase()
}

func (c *circuit) forceClose() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.forcedOpen = false
	c.policy.Close()
	c.syncPhase()
}

func (c *circuit) state() State {
	c.mu.Lock()
	defer c.mu.Unlock()
	s := c.current
	if s.Phase != Closed {
		s.RetryAt = c.nextAttempt()
	}
	return s
}

// The first probe comes early, because a server that restarts recovers quickly. Later probes back
// off exponentially.
const (
	firstProbeDelay = 50 * time.Millisecond
	maxProbeDelay   = time.Second
	probeTimeout    = 2 * time.Second // for one probe
)

func (c *circuit) setProbe(probe func(context.Context) error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.probe = probe
}

// startProbe starts probing the service. The caller holds mu.
func (c *circuit) startProbe() {
	if c.probe == nil || c.forcedOpen {
		return
	}
	ctx, stop := context.WithCancel(context.Background())
	probe, pause := c.probe, c.scheduleProbe(firstProbeDelay)
	if !c.set.start(func() { c.probeLoop(ctx, probe, pause) }) {
		stop()
		return
	}
	c.stop = stop
}

// scheduleProbe returns a jittered delay around base, and records when it ends. The caller holds mu.
func (c *circuit) scheduleProbe(base time.Duration) time.Duration {
	pause := base/2 + rand.N(base) // jitter keeps nodes from probing in lockstep
	c.nextProbe = time.Now().Add(pause)
	return pause
}

// probeLoop probes the service until the breaker closes.
func (c *circuit) probeLoop(ctx context.Context, probe func(context.Context) error, pause time.Duration) {
	delays := backoff.Exponential{Initial: firstProbeDelay, Max: maxProbeDelay}
	for failures := 0; ; {
		select {
		case <-time.After(pause):
		case <-ctx.Done():
		}
		if ctx.Err() != nil {
			return
		}
		limited, cancel := context.WithTimeout(ctx, probeTimeout)
		err := probe(limited)
		cancel()
		c.mu.Lock()
		if ctx.Err() != nil { // calls have closed the breaker, or the set was closed
			c.mu.Unlock()
			return
		}
		if err == nil {
			c.current.FailedProbes = 0
			c.record(succeeded, "")
			pause = 0
		} else {
			c.current.FailedProbes++
			if c.current.Phase == HalfOpen {
				c.record(failed, kindOf(err))
			}
			failures++
			pause = c.scheduleProbe(delays.Delay(failures))
		}
		c.mu.Unlock()
	}
}

func (c *circuit) stopProbe() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.stopProbeLocked()
}

// stopProbeLocked cancels the running probe. The caller holds mu.
func (c *circuit) stopProbeLocked() {
	if c.stop != nil {
		c.stop()
		c.stop = nil
	}
}
