package kbindex

import (
	"context"
	"errors"
	"time"

	"granary.dev/granary/client/backoff"
	"granary.dev/granary/internal/ctxtime"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/fair"
)

// maxOutage is how long one load waits for the stored index, in all. Stores report every unknown failure as an outage,
// so without a bound, one unreadable value could keep a knowledge base from ever being searched. The bound leaves
// a search a third of its default deadline.
const maxOutage = 20 * time.Second

// retryDuringOutage repeats a read of the stored index that ended with err, while the store is unavailable. A rebuild
// from the chunks would take longer.
func (l *loader) retryDuringOutage(ctx context.Context, err error, read func() error) error {
	delays := backoff.Exponential{Initial: 100 * time.Millisecond, Max: 2 * time.Second}

	for n := 0; errors.Is(err, storeapi.ErrUnavailable) && l.outage < maxOutage; n++ {
		began := time.Now()

		paused := fair.Pause(ctx)
		if err := ctxtime.Sleep(ctx, backoff.EqualJitter(delays.Delay(n))); err != nil {
			return err
		}
		paused.Resume()

		err = read()
		l.outage += time.Since(began)
	}
	return err
}
