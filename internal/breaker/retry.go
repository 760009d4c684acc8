package breaker

import (
	"context"
	"time"

	"github.com/failsafe-go/failsafe-go"
	"github.com/failsafe-go/failsafe-go/retrypolicy"

	"granary.dev/granary/client/backoff"
)

// A call is retried at most twice, with exponential backoff and full jitter.
const (
	maxRetries     = 2
	initialBackoff = 50 * time.Millisecond
)

var retryBackoff = backoff.Exponential{Initial: initialBackoff, Max: 200 * time.Millisecond}

// Retry is [Breaker.Run] for an idempotent call. It retries a failure if the deadline and the
// node's retry budget allow. It returns the error of the last call that was made.
func (b *Breaker) Retry(ctx context.Context, call func(context.Context) error) error {
	if b == nil {
		return call(ctx)
	}
	var last error
	var pause time.Duration
	tries := 0
	try := func() error {
		err := b.Run(ctx, call)
		if tries > 0 && IsRejected(err) {
			return nil // stop retrying; the previous error is more informative
		}
		if tries > 0 {
			b.circuit.countRetry()
		}
		pause = backoff.FullJitter(retryBackoff.Delay(tries))
		tries++
		last = err
		return err
	}
	policy := retrypolicy.NewBuilder[any]().WithMaxRetries(
		maxRetries,
	).WithBudget(
		b.circuit.set.retries,
	).ReturnLastFailure().
		HandleIf(
			func(_ any, err error) bool { return b.shouldRetry(ctx, err, pause) },
		).
		WithDelayFunc(
			func(failsafe.ExecutionAttempt[any]) time.Duration { return pause },
		).Build()
	err := failsafe.With(policy).WithContext(ctx).Run(try)
	if tries == 0 {
		return err
	}
	return last // not err, which may only say that the budget is exhausted
}

// shouldRetry reports whether a call that returned err should be retried after pause.
func (b *Breaker) shouldRetry(ctx context.Context, err error, pause time.Duration) bool {
	if err == nil || ctx.Err() != nil || IsRejected(err) || b.rules.IsFailure != nil && !b.rules.IsFailure(err) ||
		b.rules.IsRetryable != nil && !b.rules.IsRetryable(err) {
		return false
	}
	deadline, has := ctx.Deadline()
	return !has || time.Until(deadline) > pause
}

func (c *circuit) countRetry() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.current.Retries++
}
