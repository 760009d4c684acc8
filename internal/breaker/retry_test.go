package breaker

import (
	"context"
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// E2: retries stop at the deadline, on a rejection, and when the breaker opens. The caller gets the
// service's error.
func TestCallIsRetriedWithinItsDeadline_E2(t *testing.T) {
	refusal, errSlow := errors.New("no such thing"), errors.New("took too long")
	for name, c := range map[string]struct {
		answers []error
		time    time.Duration
		failed  int // consecutive failures before the call
		calls   int
		err     error
	}{
		"it helps": {answers: []error{errDown, errDown, nil}, time: time.Second, calls: 3},
		"it does not": {
			answers: []error{errDown, errDown, errDown, nil},
			time:    time.Second,
			calls:   3,
			err:     errDown,
		},
		"refused":           {answers: []error{refusal, nil}, time: time.Second, calls: 1, err: refusal},
		"not worth it":      {answers: []error{errSlow, nil}, time: time.Second, calls: 1, err: errSlow},
		"no time left":      {answers: []error{errDown, nil}, time: time.Nanosecond, calls: 1, err: errDown},
		"the breaker opens": {answers: []error{errDown, nil}, time: time.Second, failed: 4, calls: 1, err: errDown},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := New(Config{}).For("mail", "send").WithRules(Rules{
					IsFailure:   func(err error) bool { return err != refusal },
					IsRetryable: func(err error) bool { return err != errSlow },
				})
				for range c.failed {
					_ = b.Run(t.Context(), fail)
				}
				ctx, cancel := context.WithTimeout(t.Context(), c.time)
				defer cancel()
				start, calls := time.Now(), 0
				err := b.Retry(ctx, func(context.Context) error {
					calls++
					return c.answers[calls-1]
				})
				if calls != c.calls || err != c.err {
					t.Errorf("%d calls, %v; want %d, %v", calls, err, c.calls, c.err)
				}
				if took := time.Since(start); took >= 3*initialBackoff {
					t.Errorf("took %v", took)
				}
				if s := b.State(); s.Retries != int64(c.calls-1) {
					t.Errorf("%+v", s)
				}
			})
		})
	}
}

// E2: when every call fails, the retry budget limits the extra load to 10%, rather than 200%.
func TestRetriesHaveOneBudget_E2(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := New(Config{Settings: map[string]Settings{
			"":    {Failures: 1 << 20},
			"one": {Failures: 1 << 20},
			"two": {Failures: 1 << 20},
		}})
		const callers = 1000
		var calls sync.WaitGroup
		slow := func(context.Context) error { time.Sleep(time.Second); return errDown }
		for i := range callers {
			b := s.For([]string{"one", "two"}[i%2], "ask")
			calls.Go(func() {
				if err := b.Retry(t.Context(), slow); err != errDown {
					t.Error(err)
				}
			})
		}
		calls.Wait()
		var retries int64
		for _, state := range s.States() {
			retries += state.Retries
		}
		if retries == 0 || retries > callers/4 {
			t.Errorf("%d calls were repeated %d times", callers, retries)
		}
	})
}

func TestCanceledCallerGetsItsContextError(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := New(Config{}).For("mail", "send").Retry(ctx, fail); !errors.Is(err, context.Canceled) {
		t.Error(err)
	}
}
