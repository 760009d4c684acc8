package breaker

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/failsafe-go/failsafe-go"
	"github.com/failsafe-go/failsafe-go/retrypolicy"
)

// A call is repeated twice at most, after pauses drawn from a range that doubles.
const (
	mostRetries = 2
	firstPause  = 50 * time.Millisecond
)

// Retry is [Breaker.Run] for a call that may be made more than once: after a failure it is
// made again, if there is time left for that and the budget of the node allows it. The error
// is that of the last call that was made.
func (b *Breaker) Retry(ctx context.Context, call func(context.Context) error) error {
	if b == nil {
		return call(ctx)
	}
	var last error
	var pause time.Duration
	tries := 0
	try := func() error {
		err := b.Run(ctx, call)
		if tries > 0 && Refused(err) {
			return nil // ends the retries; what failed before says more
		}
		if tries > 0 {
			b.circuit.retried()
		}
		pause = rand.N(firstPause << tries)
		tries++
		last = err
		return err
	}
	policy := retrypolicy.NewBuilder[any]().WithMaxRetries(mostRetries).WithBudget(b.circuit.set.retries).ReturnLastFailure().
		HandleIf(func(_ any, err error) bool { return b.again(ctx, err, pause) }).
		WithDelayFunc(func(failsafe.ExecutionAttempt[any]) time.Duration { return pause }).Build()
	err := failsafe.With(policy).WithContext(ctx).Run(try)
	if tries == 0 {
		return err
	}
	return last // not err: without a budget it would say only that
}

// again reports whether a call that ended with err is worth another one after a pause.
func (b *Breaker) again(ctx context.Context, err error, pause time.Duration) bool {
	if err == nil || ctx.Err() != nil || Refused(err) || b.rules.Fails != nil && !b.rules.Fails(err) || b.rules.Repeat != nil && !b.rules.Repeat(err) {
		return false
	}
	deadline, has := ctx.Deadline()
	return !has || time.Until(deadline) > pause
}

func (c *circuit) retried() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.now.Retries++
}
