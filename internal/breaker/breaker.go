package breaker

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// Stable reasons of an [Error].
const (
	ReasonOpen = "CIRCUIT_OPEN"    // the circuit breaker is open
	ReasonFull = "CIRCUIT_CROWDED" // the concurrency limit is reached
)

// Error reports that a call was rejected without contacting the service.
type Error struct {
	Service, Operation string
	Reason             string
	RetryAt            time.Time // when the next call is allowed; may be in the past
}

// Error implements error.
func (e *Error) Error() string {
	if e.Reason == ReasonFull {
		return fmt.Sprintf("%s: %s:%s has too many requests in flight", e.Reason, e.Service, e.Operation)
	}
	return fmt.Sprintf("%s: the circuit breaker for %s:%s is open until %s",
		e.Reason, e.Service, e.Operation, e.RetryAt.UTC().Format(time.RFC3339))
}

// IsRejected reports whether err is or wraps an [*Error].
func IsRejected(err error) bool {
	_, result := errors.AsType[*Error](err)
	return result
}

// Rules tell a breaker how to interpret the caller's errors. All fields are optional.
type Rules struct {
	// IsFailure reports whether an error is a failure of the service. Other errors, such as a rejected
	// or oversized request, show that the service works. By default every error is a failure.
	IsFailure func(error) bool
	// IsRetryable reports whether [Breaker.Retry] retries a failure. By default it retries all.
	IsRetryable func(error) bool
	// Kind classifies an error without quoting the service's response. If it is nil or returns "",
	// the kind is derived from the error's type.
	Kind func(error) string
	// Always makes the call even if the breaker is open. The outcome counts like that of a probe.
	Always bool
	// Slow is the duration after which a call that its caller abandoned counts as a failure. By
	// default abandoned calls do not count.
	Slow time.Duration
}

// Breaker is the circuit breaker of one operation, with one caller's rules. A nil *Breaker allows
// every call.
type Breaker struct {
	circuit *circuit
	rules   Rules
}

// WithRules returns the same breaker with the caller's rules.
func (b *Breaker) WithRules(r Rules) *Breaker {
	if b == nil {
		return nil
	}
	return &Breaker{circuit: b.circuit, rules: r}
}

// SetProbe sets the health check that runs while the breaker is open: soon after it opens, then about
// once a second. A successful probe counts as a successful call, so the breaker can close without
// risking real calls. A later probe replaces an earlier one.
func (b *Breaker) SetProbe(probe func(context.Context) error) {
	if b != nil {
		b.circuit.setProbe(probe)
	}
}

// ForceOpen forces the breaker open until [Breaker.ForceClose], regardless of its thresholds. It is for
// callers that track the service's availability themselves. kind is reported in [State]. retryAt
// is when the service is tried next; a later call may update it.
func (b *Breaker) ForceOpen(kind string, retryAt time.Time) {
	if b != nil {
		b.circuit.forceOpen(kind, retryAt)
	}
}

// ForceClose closes the breaker.
func (b *Breaker) ForceClose() {
	if b != nil {
		b.circuit.forceClose()
	}
}

// State returns a snapshot of the breaker's state.
func (b *Breaker) State() State {
	if b == nil {
		return State{Phase: Closed}
	}
	return b.circuit.state()
}

// Run calls the service and returns the error of call, or rejects the call with an [*Error]. It
// makes no call if ctx has already ended.
func (b *Breaker) Run(ctx context.Context, call func(context.Context) error) error {
	if b == nil {
		return call(ctx)
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	if !b.rules.Always {
		release, err := b.circuit.acquirePermit(ctx)
		if err != nil {
			return err
		}
		defer release()
	}
	epoch, err := b.circuit.admit(b.rules.Always)
	if err != nil {
		return err
	}
	began, result, kind := time.Now(), unknown, ""
	spanCtx, endSpan := b.circuit.startSpan(ctx)
	defer func() { // also when call panics
		b.circuit.report(epoch, result, kind)
		endSpan(kind)
	}()
	err = call(spanCtx)
	if result = b.classify(ctx, err, time.Since(began)); result == failed {
		kind = b.kind(err)
	}
	return err
}

// classify returns the outcome of a finished call.
func (b *Breaker) classify(ctx context.Context, err error, took time.Duration) outcome {
	switch {
	case err == nil:
		return succeeded
	case ctx.Err() != nil && (b.rules.Slow == 0 || took < b.rules.Slow):
		return unknown
	case ctx.Err() == nil && b.rules.IsFailure != nil && !b.rules.IsFailure(err):
		return succeeded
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
