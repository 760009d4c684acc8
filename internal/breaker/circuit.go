package breaker

import (
	"context"
	"errors"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/failsafe-go/failsafe-go/bulkhead"
	"github.com/failsafe-go/failsafe-go/circuitbreaker"
)

// Phase is what a breaker does with calls.
type Phase string

// The phases.
const (
	Closed   Phase = "closed"    // makes them
	Open     Phase = "open"      // refuses them
	HalfOpen Phase = "half_open" // makes a few, to see whether the service is back
)

// State is what a breaker is like, and what it counted since the start.
type State struct {
	Service, Operation string
	Phase              Phase
	Since              time.Time // when it opened; zero while it is closed
	Again              time.Time // when the service is asked next, while it is open
	Failed             time.Time // when a call failed last; zero: none has
	Kind               string    // of that failure; never what the service said

	Underway int64 // calls, now
	Worked   int64 // calls that the service answered
	Failures int64 // calls that it did not
	Refused  int64 // calls that were not made, because the breaker was open
	Crowded  int64 // calls that were not made, because too many were under way
	Opened   int64 // times the breaker opened, but not again after a try
	Retries  int64 // calls that were made once more

	Unseen int64 // probes in a row that did not find the service back; 0 while it is closed
}

// outcome is what the end of a call says of the service.
type outcome uint8

const (
	unknown outcome = iota // nothing
	worked
	failed
)

// circuit is the state that all who call one operation share.
type circuit struct {
	set                *Set
	service, operation string
	numbers            Numbers
	places             bulkhead.Bulkhead[any] // nil: any number

	mu     sync.Mutex
	policy circuitbreaker.CircuitBreaker[any]
	now    State
	// Outcomes count for the phase in which their calls began: one that began before the
	// service broke down tells nothing of whether it is back.
	turn    int
	trying  int  // calls under way in this turn, while it is half open
	away    bool // open until somebody says that the service is back
	probe   func(context.Context) error
	stop    context.CancelFunc // of the probe under way; nil: none is
	looking time.Time          // when the service is asked next by who probes it
}

func newCircuit(s *Set, service, operation string, n Numbers) *circuit {
	c := &circuit{set: s, service: service, operation: operation, numbers: n, now: State{Service: service, Operation: operation, Phase: Closed}}
	c.policy = circuitbreaker.NewBuilder[any]().WithFailureThreshold(uint(n.Failures)).WithDelay(n.Pause).WithSuccessThreshold(uint(n.Successes)).Build()
	if n.AtOnce > 0 {
		c.places = bulkhead.New[any](uint(n.AtOnce))
	}
	return c
}

// traced tells of a call that begins.
func (c *circuit) traced(ctx context.Context) (within context.Context, ended func(failure string)) {
	if c.set.trace == nil {
		return ctx, func(string) {}
	}
	return c.set.trace(ctx, c.service, c.operation)
}

func (c *circuit) refuse(reason string, again time.Time) *Error {
	return &Error{Service: c.now.Service, Operation: c.now.Operation, Reason: reason, Again: again}
}

// enter takes a place among the calls under way.
func (c *circuit) enter(ctx context.Context) (leave func(), err error) {
	if c.places == nil {
		return func() {}, nil
	}
	if err := c.refusal(); err != nil {
		return nil, err // does not wait only to be refused
	}
	err = c.places.AcquirePermitWithMaxWait(ctx, c.numbers.Wait)
	if errors.Is(err, bulkhead.ErrFull) {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.now.Crowded++
		return nil, c.refuse(ReasonFull, time.Now())
	}
	return c.places.ReleasePermit, err
}

func (c *circuit) refusal() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.now.Phase == Open && !c.due() {
		c.now.Refused++
		return c.refuse(ReasonOpen, c.again())
	}
	return nil
}

// due tells whether an open breaker may try again. Whoever calls it holds the lock.
func (c *circuit) due() bool { return !c.away && c.policy.RemainingDelay() == 0 }

// admit lets a call through, and says in which turn.
func (c *circuit) admit(always bool) (turn int, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.now.Phase == Open && c.due() {
		c.policy.HalfOpen()
		c.follow()
	}
	if !always && (c.now.Phase == Open || c.now.Phase == HalfOpen && c.trying >= c.numbers.Successes) {
		c.now.Refused++
		return 0, c.refuse(ReasonOpen, c.again())
	}
	c.trying++
	c.now.Underway++
	return c.turn, nil
}

// again is when the service is asked next. Whoever calls it holds the lock.
func (c *circuit) again() time.Time {
	if c.away {
		return c.looking
	}
	next := time.Now().Add(c.policy.RemainingDelay())
	if c.stop != nil && c.looking.Before(next) {
		next = c.looking
	}
	return next
}

// report takes down how a call ended that began in a turn.
func (c *circuit) report(turn int, is outcome, kind string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.now.Underway--
	if is == worked {
		c.now.Worked++
	}
	if is == failed {
		c.now.Failures++
	}
	if turn == c.turn {
		c.trying--
		c.record(is, kind)
	}
}

// record lets an outcome of this turn count. Whoever calls it holds the lock.
func (c *circuit) record(is outcome, kind string) {
	switch is {
	case worked:
		if c.now.Phase == Open && !c.away { // a probe, or a call that is always made
			c.policy.HalfOpen()
			c.follow()
		}
		c.policy.RecordSuccess()
	case failed:
		c.now.Failed, c.now.Kind = time.Now(), kind
		c.policy.RecordFailure()
	default:
		return
	}
	c.follow()
}

// follow takes over the phase that the policy has come to. Whoever calls it holds the lock.
func (c *circuit) follow() {
	before := c.now.Phase
	switch c.policy.State() {
	case circuitbreaker.ClosedState:
		c.now.Phase = Closed
	case circuitbreaker.OpenState:
		c.now.Phase = Open
	case circuitbreaker.HalfOpenState:
		c.now.Phase = HalfOpen
	}
	if c.now.Phase == before {
		return
	}
	c.turn++
	c.trying = 0
	name := c.now.Service + ":" + c.now.Operation
	switch {
	case c.now.Phase == Closed:
		c.set.log.Info("circuit breaker closed: the service has recovered", "breaker", name, "open_for", time.Since(c.now.Since).Round(time.Millisecond))
		c.now.Since, c.now.Unseen = time.Time{}, 0
		c.endProbe()
	case before == Closed:
		c.now.Since = time.Now()
		c.now.Opened++
		c.set.log.Warn("circuit breaker opened: requests to the service are paused", "breaker", name, "failure", c.now.Kind)
		c.startProbe()
	}
}

// leave opens the breaker until comeBack.
func (c *circuit) leave(kind string, again time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.now.Failures++
	c.now.Failed, c.now.Kind = time.Now(), kind
	c.away, c.looking = true, again
	c.policy.Open()
	c.follow()
}

func (c *circuit) comeBack() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.away = false
	c.policy.Close()
	c.follow()
}

func (c *circuit) state() State {
	c.mu.Lock()
	defer c.mu.Unlock()
	s := c.now
	if s.Phase != Closed {
		s.Again = c.again()
	}
	return s
}

// A probe asks for the first time soon, because a server that restarts is back soon, and then
// in growing steps.
const (
	firstLook = 50 * time.Millisecond
	maxLook   = time.Second
	lookLimit = 2 * time.Second // for one answer
)

func (c *circuit) setProbe(probe func(context.Context) error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.probe = probe
}

// startProbe begins to ask whether the service is back. Whoever calls it holds the lock.
func (c *circuit) startProbe() {
	if c.probe == nil || c.away {
		return
	}
	ctx, stop := context.WithCancel(context.Background())
	probe, pause := c.probe, c.pauseOf(firstLook)
	if !c.set.start(func() { c.look(ctx, probe, pause) }) {
		stop()
		return
	}
	c.stop = stop
}

// pauseOf gives a pause of about the usual one, and notes when it ends. Whoever calls it holds
// the lock.
func (c *circuit) pauseOf(usual time.Duration) time.Duration {
	pause := usual/2 + rand.N(usual) // so that many nodes do not ask in step
	c.looking = time.Now().Add(pause)
	return pause
}

// look asks until the breaker is closed.
func (c *circuit) look(ctx context.Context, probe func(context.Context) error, pause time.Duration) {
	for usual := firstLook; ; {
		select {
		case <-time.After(pause):
		case <-ctx.Done():
		}
		if ctx.Err() != nil {
			return
		}
		limited, cancel := context.WithTimeout(ctx, lookLimit)
		err := probe(limited)
		cancel()
		c.mu.Lock()
		if ctx.Err() != nil { // closed by calls meanwhile, or nobody wants to know
			c.mu.Unlock()
			return
		}
		if err == nil {
			c.now.Unseen = 0
			c.record(worked, "")
			pause = 0
		} else {
			c.now.Unseen++
			if c.now.Phase == HalfOpen {
				c.record(failed, kindOf(err))
			}
			usual = min(2*usual, maxLook)
			pause = c.pauseOf(usual)
		}
		c.mu.Unlock()
	}
}

func (c *circuit) stopProbe() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.endProbe()
}

// endProbe ends the asking. Whoever calls it holds the lock.
func (c *circuit) endProbe() {
	if c.stop != nil {
		c.stop()
		c.stop = nil
	}
}
