package service

import (
	"context"
	"log/slog"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"granary.dev/granary/internal/breaker"
	"granary.dev/granary/internal/pipeline"
)

// E2: an unavailable service is probed with backoff, or after its Retry-After. The log gets one line per
// distinct error, not one per probe.
func TestProbesBackOffAndHonorRetryAfter_E2(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log strings.Builder
		limited := &pipeline.Error{
			Reason: "MAIL_RATE_LIMITED",
			Err:    &RetryAfterError{After: 10 * time.Minute, Err: &StatusError{Code: http.StatusTooManyRequests}},
		}
		answers := []error{
			&pipeline.Error{Reason: "MAIL_UNAVAILABLE"},
			&pipeline.Error{Reason: "MAIL_UNAVAILABLE"},
			limited,
			nil,
		}
		var looks []time.Duration
		start := time.Now()
		var w *Watch
		b := breaker.New(breaker.Config{}).For(breaker.ExternalAPI, "mail")
		w = NewWatch("mail service", "letters wait", b, func(context.Context) error {
			looks = append(looks, time.Since(start))
			err := answers[len(looks)-1]
			if err == nil {
				w.RecordSuccess()
			}
			return err
		}, slog.New(slog.NewTextHandler(&log, nil)))
		w.MarkUnavailable(&pipeline.Error{Reason: "MAIL_UNAVAILABLE", Message: "See whether it runs."})
		w.MarkUnavailable(limited) // a concurrent caller
		time.Sleep(5 * time.Minute)
		if s := w.State(); pipeline.ReasonOf(s.Err) != "MAIL_RATE_LIMITED" ||
			s.RetryAt.Sub(start) != 10*time.Minute+7*time.Second {
			t.Errorf("while it is away: %v, asked again after %v", s.Err, s.RetryAt.Sub(start))
		}
		if s := b.State(); s.Phase != breaker.Open || s.Kind != "MAIL_RATE_LIMITED" || !s.Since.Equal(start) ||
			!s.RetryAt.Equal(w.State().RetryAt) {
			t.Errorf("operators see %+v", s)
		}
		time.Sleep(time.Hour)
		synctest.Wait()
		want := []time.Duration{time.Second, 3 * time.Second, 7 * time.Second, 10*time.Minute + 7*time.Second}
		if len(looks) != len(want) {
			t.Fatalf("asked after %v, want %v", looks, want)
		}
		for i := range want {
			if looks[i] != want[i] {
				t.Errorf("asked after %v, want %v", looks, want)
			}
		}
		if s := w.State(); s.Err != nil || s.RecoveredAt.Sub(start) != want[3] {
			t.Errorf("in the end: %v, back after %v", s.Err, s.RecoveredAt.Sub(start))
		}
		if text := log.String(); strings.Count(text, "\n") != 3 || !strings.Contains(text,
			"mail service is unavailable; letters wait") || !strings.Contains(text, "has recovered") {
			t.Errorf("log:\n%s", text)
		}
		if s := b.State(); s.Phase != breaker.Closed {
			t.Errorf("operators see %+v in the end", s)
		}
		w.Close()
	})
}
