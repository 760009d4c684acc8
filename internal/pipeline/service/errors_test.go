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
