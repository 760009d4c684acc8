package service

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"syscall"
	"testing"
	"time"
)

func TestParseRetryAfter(t *testing.T) {
	now := time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)
	for header, want := range map[string]time.Duration{
		"12": 12 * time.Second, "0": 0, "1.5": 1500 * time.Millisecond, "999999": time.Hour, "Inf": time.Hour,
		now.Add(time.Minute).Format(http.TimeFormat):    time.Minute,
		now.Add(-time.Minute).Format(http.TimeFormat):   0,
		now.Add(24 * time.Hour).Format(http.TimeFormat): time.Hour,
	} {
		if got, ok := parseRetryAfter(header, now); !ok || got != want {
			t.Errorf("%q: %v, %v; want %v", header, got, ok, want)
		}
	}
	for _, header := range []string{"", "-1", "soon", "NaN"} {
		if got, ok := parseRetryAfter(header, now); ok {
			t.Errorf("%q: %v", header, got)
		}
	}
}

func TestOnlyWhatMayHelpIsAskedAgain_E2(t *testing.T) {
	for _, c := range []struct {
		err  error
		want bool
	}{
		{&url.Error{Err: syscall.ECONNRESET}, true},
		{&StatusError{Code: http.StatusServiceUnavailable}, true},
		{&RetryAfterError{After: time.Second, Err: &StatusError{Code: http.StatusServiceUnavailable}}, false},
		{&StatusError{Code: http.StatusTooManyRequests}, false},
		{&StatusError{Code: http.StatusInternalServerError}, false},
		{&url.Error{Err: context.DeadlineExceeded}, false},
		{errors.New("the answer makes no sense"), false},
	} {
		if got := IsTransient(fmt.Errorf("ask: %w", c.err)); got != c.want {
			t.Errorf("%v: %v", c.err, got)
		}
	}
}
