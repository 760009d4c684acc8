package breaker

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"granary.dev/granary/internal/fair"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

var errDown = errors.New("the service is down")

func fail(context.Context) error { return errDown }
func work(context.Context) error { return nil }

// open makes calls fail until the breaker opens.
func open(t *testing.T, b *Breaker) {
	t.Helper()
	for range 100 {
		if b.State().Phase != Closed {
			return
		}
		if err := b.Run(t.Context(), fail); !errors.Is(err, errDown) {
			t.Fatalf("got %v, want the service's error", err)
		}
	}
	t.Fatal("a hundred failures do not open it")
}

// E1: a breaker opens, half-opens and closes at the thresholds of its service.
func TestBreakersUseTheThresholdsOfTheirService_E1(t *testing.T) {
	for service, want := range map[string]Settings{
		"cache":     {Failures: 5, Pause: 60 * time.Second, Successes: 3},
		VectorStore: {Failures: 3, Pause: 30 * time.Second, Successes: 2},
		ExternalAPI: {Failures: 5, Pause: 120 * time.Second, Successes: 3},
		Database:    {Failures: 2, Pause: 60 * time.Second, Successes: 1},
		"settable":  {Failures: 7, Pause: 10 * time.Second, Successes: 4},
	} {
		t.Run(service, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := New(Config{Settings: map[string]Settings{
					"settable":     {Failures: 7, Pause: time.Hour, Successes: 4},
					"settable:get": {Pause: 10 * time.Second},
				}})
				b := s.For(service, "get")
				for range want.Failures - 1 {
					_ = b.Run(t.Context(), fail)
				}
				_ = b.Run(t.Context(), work) // only consecutive failures count
				for i := range want.Failures {
					if b.State().Phase != Closed {
						t.Fatalf("open after %d failures in a row, want %d", i, want.Failures)
					}
					_ = s.For(service, "get").Run(t.Context(), fail)
				}
				opened := time.Now()
				e, refused := errors.AsType[*Error](b.Run(t.Context(), work))
				if !refused || e.Reason != ReasonOpen || !e.RetryAt.Equal(opened.Add(want.Pause)) {
					t.Fatalf("while it is open: %v", e)
				}
				if err := s.For(service, "put").Run(t.Context(), work); err != nil {
					t.Errorf("another operation: %v", err)
				}
				time.Sleep(want.Pause - time.Nanosecond)
				if err := b.Run(t.Context(), work); !IsRejected(err) {
					t.Errorf("just before the pause is over: %v", err)
				}
				time.Sleep(time.Nanosecond)
				for i := range want.Successes {
					if s := b.State(); s.Phase == Closed || !s.Since.Equal(opened) {
						t.Errorf("after %d good calls: %+v", i, s)
					}
					if err := b.Run(t.Context(), work); err != nil {
						t.Errorf("try %d: %v", i, err)
					}
				}
				if s := b.State(); s.Phase != Closed || !s.Since.IsZero() || s.Opened != 1 || s.RejectedOpen != 2 {
					t.Errorf("in the end: %+v", s)
				}
			})
		})
	}
}

// E1: neither a rejected request nor a canceled call counts as a failure of the service.
func TestOnlyFailuresOfTheServiceCount_E1(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tooLarge := errors.New("too large")
		b := New(Config{}).For("mail", "send").WithRules(Rules{
			IsFailure: func(err error) bool { return err != tooLarge },
			Slow:      3 * time.Second,
		})
		gone, cancel := context.WithCancel(t.Context())
		cancel()
		for range 20 {
			if err := b.Run(t.Context(), func(context.Context) error { return tooLarge }); err != tooLarge {
				t.Fatal(err)
			}
			if err := b.Run(
				gone,
				func(context.Context) error { t.Error("asked for nobody"); return nil },
			); !errors.Is(
				err,
				context.Canceled,
			) {
				t.Fatal(err)
			}
			hasty, cancel := context.WithTimeout(t.Context(), time.Second)
			if err := b.Run(hasty, hang); !errors.Is(err, context.DeadlineExceeded) {
				t.Fatal(err)
			}
			cancel()
		}
		if s := b.State(); s.Phase != Closed || s.Failures != 0 {
			t.Errorf("%+v", s)
		}
		for range 5 {
			patient, cancel := context.WithTimeout(t.Context(), 3*time.Second)
			_ = b.Run(patient, hang)
			cancel()
		}
		if s := b.State(); s.Phase != Open || s.Kind != "timeout" {
			t.Errorf("a service that never answers: %+v", s)
		}
	})
}

func hang(ctx context.Context) error { <-ctx.Done(); return ctx.Err() }

// E1: a half-open breaker admits only a few trial calls. A canceled trial frees its slot, and results of
// calls from before the breaker opened are ignored.
func TestHalfOpenBreakerLimitsTrialCalls_E1(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := New(Config{}).For(VectorStore, "search")
		late := make(chan error)
		go func() { _ = b.Run(t.Context(), func(context.Context) error { return <-late }) }()
		synctest.Wait()
		open(t, b)
		time.Sleep(30 * time.Second)

		ctx, giveUp := context.WithCancel(t.Context())
		var tries sync.WaitGroup
		for range 2 {
			tries.Go(func() { _ = b.Run(ctx, hang) })
		}
		synctest.Wait()
		if err := b.Run(t.Context(), work); !IsRejected(err) {
			t.Errorf("a third call while two are trying: %v", err)
		}
		late <- errDown
		giveUp()
		tries.Wait()
		synctest.Wait()
		if s := b.State(); s.Phase != HalfOpen || s.InFlight != 0 {
			t.Fatalf("after two that gave up: %+v", s)
		}
		if err := b.Run(t.Context(), fail); !errors.Is(err, errDown) {
			t.Errorf("next try: %v", err)
		}
		if s := b.State(); s.Phase != Open || s.Opened != 1 || time.Until(s.RetryAt) != 30*time.Second {
			t.Errorf("after a try that failed: %+v", s)
		}
	})
}

// E1: with a health probe, calls resume as soon as the service recovers, before the pause ends.
func TestProbeDetectsRecovery_E1(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log strings.Builder
		s := New(Config{Logger: slog.New(slog.NewTextHandler(&log, nil))})
		defer s.Close()
		b := s.For(VectorStore, "search")
		start := time.Now()
		back := start.Add(20 * time.Second)
		b.SetProbe(func(context.Context) error {
			if time.Now().Before(back) {
				return errDown
			}
			return nil
		})
		open(t, b)
		e, _ := errors.AsType[*Error](b.Run(t.Context(), work))
		if e == nil || e.RetryAt.Sub(start) > 2*firstProbeDelay {
			t.Errorf("is asked next: %v", e)
		}
		time.Sleep(5 * time.Second)
		if n := b.State().FailedProbes; n <= 3 {
			t.Errorf("after 5 seconds %d checks failed", n)
		}
		time.Sleep(time.Until(back) + 2*maxProbeDelay)
		synctest.Wait()
		if s := b.State(); s.Phase != Closed || s.Failures != 3 || s.FailedProbes != 0 {
			t.Errorf("two seconds after it is back: %+v", s)
		}
		if text := log.String(); strings.Count(text, "\n") != 2 || strings.Contains(text, errDown.Error()) {
			t.Errorf("log:\n%s", text)
		}
		back = time.Now().Add(time.Hour)
		open(t, b)
		s.Close() // stops the probe
		time.Sleep(30 * time.Second)
		if err := b.Run(t.Context(), work); err != nil {
			t.Errorf("after the pause, without a probe: %v", err)
		}
	})
}

// E1: the concurrency limit keeps one operation from using all of a service's capacity.
func TestCallsInFlightAreLimited_E1(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := New(Config{Settings: map[string]Settings{"mail": {AtOnce: 2, Wait: time.Second}}}).For("mail", "send")
		ctx, end := context.WithCancel(t.Context())
		for range 2 {
			go func() { _ = b.Run(ctx, hang) }()
		}
		synctest.Wait()
		start := time.Now()
		e, refused := errors.AsType[*Error](b.Run(t.Context(), work))
		if !refused || e.Reason != ReasonFull || time.Since(start) != time.Second {
			t.Errorf("a third call: %v after %v", e, time.Since(start))
		}
		end()
		if err := b.Run(t.Context(), work); err != nil {
			t.Errorf("when there is room: %v", err)
		}
		if s := b.State(); s.Phase != Closed || s.RejectedFull != 1 {
			t.Errorf("%+v", s)
		}
	})
}

// E1: calls with the Always rule bypass an open breaker, and their success shows recovery.
func TestAlwaysRuleBypassesAnOpenBreaker_E1(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := New(Config{}).For(VectorStore, "search")
		always := b.WithRules(Rules{Always: true})
		open(t, always)
		if err := always.Run(t.Context(), fail); err != errDown || b.State().Phase != Open || b.State().Failures != 4 {
			t.Errorf("%v, %+v", err, b.State())
		}
		if err := b.Run(t.Context(), work); !IsRejected(err) {
			t.Errorf("another call: %v", err)
		}
		for range 2 {
			if err := always.Run(t.Context(), work); err != nil {
				t.Error(err)
			}
		}
		if s := b.State(); s.Phase != Closed {
			t.Errorf("after two good calls: %+v", s)
		}
	})
}

// E1: a caller that monitors the service itself can open and close its breaker.
func TestManuallyOpenedBreakerRejectsCalls_E1(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := New(Config{}).For(ExternalAPI, "mail")
		b.SetProbe(func(context.Context) error { t.Error("probed twice over"); return nil })
		for i := range 3 {
			b.ForceOpen("MAIL_LIMITED", time.Now().Add(time.Hour))
			time.Sleep(10 * time.Minute)
			s := b.State()
			if s.Phase != Open || s.Kind != "MAIL_LIMITED" || time.Until(s.RetryAt) != 50*time.Minute ||
				s.Opened != 1 ||
				time.Since(s.Since) != time.Duration(i+1)*10*time.Minute {
				t.Errorf("%+v", s)
			}
			if err := b.Run(t.Context(), work); !IsRejected(err) {
				t.Errorf("asked although it is away: %v", err)
			}
		}
		b.ForceClose()
		if err := b.Run(t.Context(), work); err != nil || b.State().Phase != Closed {
			t.Errorf("after it is back: %v, %+v", err, b.State())
		}
	})
}

func TestPanickingCallReleasesItsSlot(t *testing.T) {
	b := New(Config{Settings: map[string]Settings{"mail": {AtOnce: 1}}}).For("mail", "send")
	func() {
		defer func() { _ = recover() }()
		_ = b.Run(t.Context(), func(context.Context) error { panic("oops") })
	}()
	if err := b.Run(t.Context(), work); err != nil || b.State().InFlight != 0 {
		t.Errorf("%v, %+v", err, b.State())
	}
}

func TestNilSetAllowsEveryCall(t *testing.T) {
	var s *Set
	b := s.For(Database, "read").WithRules(Rules{})
	b.SetProbe(work)
	b.ForceOpen("GONE", time.Now())
	b.ForceClose()
	for range 10 {
		if err := b.Run(t.Context(), fail); err != errDown {
			t.Fatal(err)
		}
		if err := b.Retry(t.Context(), fail); err != errDown {
			t.Fatal(err)
		}
	}
	if s.Close(); s.States() != nil || b.State().Phase != Closed {
		t.Error("it has states")
	}
}

// An error message from a service may contain tenant data.
func TestOnlyTheKindOfAnErrorIsShown(t *testing.T) {
	secret := "the secret"
	for want, err := range map[string]error{
		"SQLSTATE 57P03":          fmt.Errorf("%s: %w", secret, sqlError{}),
		"timeout":                 fmt.Errorf("%s: %w", secret, os.ErrDeadlineExceeded),
		"connection refused":      &net.OpError{Op: secret, Err: os.NewSyscallError("connect", syscall.ECONNREFUSED)},
		"name cannot be resolved": &net.DNSError{Name: secret},
		"connection closed":       fmt.Errorf("%s: %w", secret, io.EOF),
		"*errors.errorString":     fmt.Errorf("one: %w", errors.New(secret)),
	} {
		if got := kindOf(err); got != want {
			t.Errorf("%v: %q, want %q", err, got, want)
		}
	}
	b := New(Config{}).For("mail", "send").WithRules(Rules{Kind: func(error) string { return "MAIL_DOWN" }})
	if _ = b.Run(t.Context(), fail); b.State().Kind != "MAIL_DOWN" {
		t.Errorf("%+v", b.State())
	}
}

type sqlError struct{}

func (sqlError) Error() string    { return "the secret" }
func (sqlError) SQLState() string { return "57P03" }

func TestTenantsTakeTurnsAtTheConcurrencyLimit_B6(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := New(Config{Settings: map[string]Settings{"llm": {AtOnce: 2, Wait: 10 * time.Second}}}).For("llm", "ask")
		slow := func(context.Context) error {
			time.Sleep(4 * time.Second)
			return nil
		}
		for range 20 {
			go func() { _ = b.Run(fair.WithTenant(t.Context(), "noisy"), slow) }()
		}
		synctest.Wait()

		start := time.Now()
		if err := b.Run(fair.WithTenant(t.Context(), "quiet"), work); err != nil || time.Since(start) != 4*time.Second {
			t.Errorf("%v after %s, want the first free permit", err, time.Since(start))
		}
		time.Sleep(time.Minute)
	})
}
