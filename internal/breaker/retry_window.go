package breaker

import (
	"context"
	"time"

	"github.com/failsafe-go/failsafe-go"
	"github.com/failsafe-go/failsafe-go/retrypolicy"

	"granary.dev/granary/client/backoff"
)

var windowBackoff = backoff.Exponential{Initial: 250 * time.Millisecond, Max: 8 * time.Second}

// RetryFor retries an idempotent call with exponential backoff until window has passed. It is for the steps of
// a long job, such as a backup, that would otherwise have to start over. Such a job makes few calls at a time, so
// RetryFor calls the service even if the breaker is open, and does not use the node's retry budget.
func (b *Breaker) RetryFor(ctx context.Context, window time.Duration, call func(context.Context) error) error {
	if b == nil {
		return call(ctx)
	}
	rules := b.rules
	rules.Always = true
	always := b.WithRules(rules)

	policy := retrypolicy.NewBuilder[any]().
		HandleIf(func(_ any, err error) bool { return b.shouldRetry(ctx, err, 0) }).
		WithDelayFunc(func(attempt failsafe.ExecutionAttempt[any]) time.Duration {
			return backoff.CenteredJitter(windowBackoff.Delay(attempt.Retries()))
		}).
		WithMaxRetries(-1).
		WithMaxDuration(window).
		OnRetry(func(failsafe.ExecutionEvent[any]) { b.circuit.countRetry() }).
		ReturnLastFailure().
		Build()
	return failsafe.With(policy).WithContext(ctx).Run(func() error { return always.Run(ctx, call) })
}
