package client

import (
	"context"
	"errors"
	"net"
	"time"

	"connectrpc.com/connect/v2"

	"granary.dev/granary/client/backoff"
)

// retryBudget limits the sum of the delays between the attempts of one call.
const retryBudget = 30 * time.Second

var retryBackoff = backoff.Exponential{Initial: 200 * time.Millisecond, Max: 5 * time.Second}

// A Retrier retries calls after transient errors. [Call] uses the zero value.
type Retrier struct {
	// Sleep waits for d, or fails when ctx ends first. The default uses a timer.
	Sleep func(ctx context.Context, d time.Duration) error
	// NoServer reports whether an error means that no server runs at the address, so that a retry is pointless.
	// By default, every failure to connect does.
	NoServer func(error) bool
}

// Do calls try until it succeeds, fails permanently, or the delays would exceed 30 seconds in total. It returns
// the last error of try. A write must carry an idempotency key.
func (r Retrier) Do(ctx context.Context, try func() error) error {
	wait := r.Sleep
	if wait == nil {
		wait = sleep
	}

	left := retryBudget
	for failures := 0; ; failures++ {
		err := try()
		delay, retryable := r.Delay(err, failures)
		if !retryable || delay > left || ctx.Err() != nil {
			return err
		}

		left -= delay
		if wait(ctx, delay) != nil {
			return err
		}
	}
}

// Delay returns how long to wait after err, given the number of earlier failures, and whether a retry can help.
func (r Retrier) Delay(err error, failures int) (delay time.Duration, retryable bool) {
	noServer := r.NoServer
	if noServer == nil {
		noServer = isDialError
	}

	e, ok := errors.AsType[*Error](explain(err))
	switch {
	case !ok || !e.isTransient() || noServer(err):
		return 0, false
	case e.RetryAfter > 0:
		return e.RetryAfter, true
	default:
		return Backoff(failures), true
	}
}

// Backoff returns the delay before a retry if the server suggests none. It doubles with the number of earlier
// failures from 200 ms to 5 s, and jitter takes up to half of it away.
func Backoff(failures int) time.Duration { return backoff.EqualJitter(retryBackoff.Delay(failures)) }

// isTransient reports whether a retry may succeed. An exceeded quota is transient only if the server says when it
// resets: retrying does not help when a knowledge base or the storage is full.
func (e *Error) isTransient() bool {
	if e.Code == connect.CodeResourceExhausted {
		return e.RetryAfter > 0 || e.Reason == "BUSY"
	}
	return e.Code == connect.CodeUnavailable
}

// retry is [Retrier.Do] with the defaults. It converts the error to an [*Error].
func retry(ctx context.Context, try func() error) error { return explain(Retrier{}.Do(ctx, try)) }

// isDialError reports whether no connection was made.
func isDialError(err error) bool {
	op, ok := errors.AsType[*net.OpError](err)
	return ok && op.Op == "dial"
}

func sleep(ctx context.Context, d time.Duration) error {
	t := time.NewTimer(d)
	defer t.Stop()

	select {
	case <-t.C:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
