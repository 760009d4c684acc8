package breaker

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// Stable reasons of an [Error].
const (
	ReasonOpen = "CIRCUIT_OPEN"    // the service failed, and is left alone for a while
	ReasonFull = "CIRCUIT_CROWDED" // as many calls as may be are under way
)

// Error refuses a call: the service was not asked.
type Error struct {
	Service, Operation string
	Reason             string
	Again              time.Time // when the next call is let through; it may be over
}

// Error implements error.
func (e *Error) Error() string {
	if e.Reason == ReasonFull {
		return fmt.Sprintf("%s: %s:%s has too many requests in flight", e.Reason, e.Service, e.Operation)
	}
	return fmt.Sprintf("%s: the circuit breaker for %s:%s is open until %s", e.Reason, e.Service, e.Operation, e.Again.UTC().Format(time.RFC3339))
}

// Refused reports whether err is, or came of, a call that was not made.
func Refused(err error) bool {
	_, is := errors.AsType[*Error](err)
	return is
}

// Rules are what errors mean to whoever calls. All of it may be left out.
type Rules struct {
	// Fails tells whether an error is a failure of the service. One that is not shows that
	// the service works: it refused a request, or one is too large. Default: all are failures.
	Fails func(error) bool
	// Repeat tells whether [Breaker.Retry] makes a call again after a failure. Default: after any.
	Repeat func(error) bool
	// Kind says what sort of failure an error is, and repeats nothing of what the service
	// said. Default, also when it says "": what the type of the error tells.
	Kind func(error) string
	// Always makes the call even if the breaker is open: for what must be tried in any case. Its
	// outcome counts like that of a probe.
	Always bool
	// Slow: a call that its caller gave up after this time counts as a failure, too. Default:
	// it says nothing of the service.
	Slow time.Duration
}

// Breaker is the breaker of one operation, as one caller uses it. A nil *Breaker always calls.
type Breaker struct {
	circuit *circuit
	rules   Rules
}

// By returns the same breaker with the caller's rules.
func (b *Breaker) By(r Rules) *Breaker {
	if b == nil {
		return nil
	}
	return &Breaker{circuit: b.circuit, rules: r}
}

// Probe sets what finds out whether the service is back while the breaker is open: soon after
// it opened, then every second or so. Each success counts as a call's, so that the breaker
// closes without a call that fails. Whoever sets one later replaces it.
func (b *Breaker) Probe(probe func(context.Context) error) {
	if b != nil {
		b.circuit.setProbe(probe)
	}
}

// Away opens the breaker, whatever its numbers say, until [Breaker.Back]: for who knows by its
// own means that a service cannot be asked, and looks after it. Kind is that of [State]; it is
// asked again at a time that may be told anew.
func (b *Breaker) Away(kind string, again time.Time) {
	if b != nil {
		b.circuit.leave(kind, again)
	}
}

// Back closes the breaker.
func (b *Breaker) Back() {
	if b != nil {
		b.circuit.comeBack()
	}
}

// State tells what the breaker is like.
func (b *Breaker) State() State {
	if b == nil {
		return State{Phase: Closed}
	}
	return b.circuit.state()
}

// Run calls the service, or returns an [*Error] without doing so. Other errors are those of
// call. A context that has ended before is not asked with.
func (b *Breaker) Run(ctx context.Context, call func(context.Context) error) error {
	if b == nil {
		return call(ctx)
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	if !b.rules.Always {
		leave, err := b.circuit.enter(ctx)
		if err != nil {
			return err
		}
		defer leave()
	}
	turn, err := b.circuit.admit(b.rules.Always)
	if err != nil {
		return err
	}
	began, is, kind := time.Now(), unknown, ""
	within, ended := b.circuit.traced(ctx)
	defer func() { // also when call panics
		b.circuit.report(turn, is, kind)
		ended(kind)
	}()
	err = call(within)
	if is = b.judge(ctx, err, time.Since(began)); is == failed {
		kind = b.kind(err)
	}
	return err
}

// judge says what the outcome of a call means.
func (b *Breaker) judge(ctx context.Context, err error, took time.Duration) outcome {
	switch {
	case err == nil:
		return worked
	case ctx.Err() != nil && (b.rules.Slow == 0 || took < b.rules.Slow):
		return unknown
	case ctx.Err() == nil && b.rules.Fails != nil && !b.rules.Fails(err):
		return worked
	}
	return failed
}

func (b *Breaker) kind(err error) string {
	if b.rules.Kind != nil {
		if kind := b.rules.Kind(err); kind != "" {
			return kind
		}
	}
	return kindOf(err)
}
