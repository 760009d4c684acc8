package outage_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"granary.dev/granary/internal/outage"
	"granary.dev/granary/internal/waits"
)

const (
	wait    = 8 * time.Second
	pause   = 500 * time.Millisecond // the longest between two attempts
	forever = time.Hour
)

type fixture struct {
	t                   *testing.T
	holder              *outage.Holder
	downFrom, downUntil time.Time // of the database
	places              int
}

func run(t *testing.T, test func(context.Context, *fixture)) {
	synctest.Test(t, func(t *testing.T) {
		f := &fixture{t: t, places: 1}
		f.holder = outage.New(outage.Config{Wait: wait, DatabaseDownFor: f.downFor}, f.admit)
		test(f.holder.In(t.Context()), f)
	})
}

func (f *fixture) downFor() time.Duration {
	if time.Now().Before(f.downUntil) {
		return time.Since(f.downFrom)
	}
	return 0
}

func (f *fixture) admit(context.Context, string) (func(), bool) {
	if f.places == 0 {
		return nil, false
	}
	f.places--
	return func() { f.places++ }, true
}

// expect runs a step that fails for some time, checks how long it is held, and returns the number of attempts.
func (f *fixture) expect(ctx context.Context, tenant string, failsFor, heldFor time.Duration) (attempts int) {
	f.t.Helper()
	began, failed := time.Now(), false
	outage.Hold(ctx, tenant, func() bool {
		attempts++
		failed = time.Since(began) < failsFor
		return failed
	})

	took := time.Since(began)
	if took < heldFor || took > heldFor+min(pause, heldFor) || failed != (heldFor < failsFor) {
		f.t.Errorf("a step that fails for %v was held for %v, want %v; failed: %v", failsFor, took, heldFor, failed)
	}
	return attempts
}

func TestShortOutagesOnlyDelayRequests_E5(t *testing.T) {
	run(t, func(ctx context.Context, f *fixture) {
		if attempts := f.expect(ctx, "acme", 0, 0); attempts != 1 {
			t.Errorf("a successful step ran %d times", attempts)
		}
		for range 3 {
			f.expect(ctx, "acme", 6*time.Second, 6*time.Second)
		}
	})
}

func TestNothingIsRepeatedWhileTheDatabaseIsDown_E2(t *testing.T) {
	run(t, func(ctx context.Context, f *fixture) {
		f.downFrom, f.downUntil = time.Now(), time.Now().Add(5*time.Second)
		if attempts := f.expect(ctx, "acme", 5*time.Second, 5*time.Second); attempts != 2 {
			t.Errorf("the step ran %d times", attempts)
		}
	})
}

func TestALongOutageOfTheDatabaseFailsAtOnce_E4(t *testing.T) {
	run(t, func(ctx context.Context, f *fixture) {
		f.downFrom, f.downUntil = time.Now().Add(-6*time.Second), time.Now().Add(forever)
		f.expect(ctx, "acme", forever, 2*time.Second)
		f.expect(ctx, "globex", forever, 0)

		f.downUntil = time.Now()
		f.expect(ctx, "acme", time.Second, time.Second)
	})
}

func TestALongOutageOfOneTenantFailsOnlyItsRequestsAtOnce_E4(t *testing.T) {
	run(t, func(ctx context.Context, f *fixture) {
		f.expect(ctx, "acme", forever, wait)
		for range 10 {
			f.expect(ctx, "globex", 5*time.Second, 5*time.Second)
			f.expect(ctx, "acme", forever, 0)
		}

		time.Sleep(time.Minute)
		f.expect(ctx, "acme", time.Second, time.Second)
	})
}

func TestARequestIsHeldForHalfOfItsDeadline_E2(t *testing.T) {
	run(t, func(ctx context.Context, f *fixture) {
		short, cancel := context.WithTimeout(ctx, 4*time.Second)
		defer cancel()
		detached := context.WithoutCancel(f.holder.In(short))
		f.expect(detached, "acme", forever, 2*time.Second)
		f.expect(detached, "acme", forever, 0)

		f.expect(ctx, "acme", time.Second, time.Second) // one impatient caller does not make the outage a long one
	})
}

func TestOnlyHeldRequestsCountAsWaits_E4(t *testing.T) {
	run(t, func(ctx context.Context, f *fixture) {
		countBefore, sumBefore := waits.Outage.Total()

		f.expect(ctx, "acme", 0, 0)
		f.expect(ctx, "acme", forever, wait)
		f.expect(ctx, "acme", forever, 0)

		count, sum := waits.Outage.Total()
		if count-countBefore != 1 || sum-sumBefore < wait {
			f.t.Errorf("got %d waits of %v in all, want one of %v", count-countBefore, sum-sumBefore, wait)
		}
	})
}

func TestRequestsThatAreNotHeld_E4(t *testing.T) {
	run(t, func(ctx context.Context, f *fixture) {
		f.expect(f.t.Context(), "acme", time.Second, 0)
		f.expect(outage.FailFast(ctx), "acme", time.Second, 0)
		f.expect(outage.New(outage.Config{}, f.admit).In(f.t.Context()), "acme", time.Second, 0)

		f.places = 0
		f.expect(ctx, "acme", time.Second, 0)
	})
}
