package httpapi

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"time"

	"granary.dev/granary/client/backoff"
	"granary.dev/granary/internal/connector"
	"granary.dev/granary/internal/ctxtime"
)

// Status is the cause of an error that a response's status gave.
type Status int

// Error implements error.
func (s Status) Error() string { return fmt.Sprintf("HTTP status %d", int(s)) }

// StatusOf returns the HTTP status that caused an error, or 0.
func StatusOf(err error) int {
	s, _ := errors.AsType[Status](err)
	return int(s)
}

// StatusError classifies a response that is no success. Its body is not quoted, because it may echo the request.
func StatusError(resp *http.Response) *connector.Error {
	retryAfter, _ := backoff.ParseRetryAfter(resp.Header.Get("Retry-After"), time.Now(), 24*time.Hour)
	e := &connector.Error{Err: Status(resp.StatusCode), RetryAfter: retryAfter}
	switch code := resp.StatusCode; {
	case code == http.StatusUnauthorized:
		e.Kind, e.Message = connector.WrongCredentials, "the server rejected the credentials"
	case code == http.StatusForbidden:
		e.Kind, e.Message = connector.MissingScope, "the credentials lack the permission to read this"
	case code == http.StatusTooManyRequests, code == http.StatusServiceUnavailable && e.RetryAfter > 0:
		e.Kind, e.Message = connector.Throttled, "the server is limiting requests"
	case code == http.StatusRequestTimeout, code >= 500 && code != http.StatusNotImplemented:
		e.Kind, e.Message = connector.Unavailable, "the server failed"
	case code/100 == 3:
		e.Kind, e.Message = connector.WrongAddress, "the server redirects; use the address that it redirects to"
		if to, err := resp.Location(); err == nil {
			e.Message += fmt.Sprintf(", %.200s", to.Scheme+"://"+to.Host+to.EscapedPath())
		}
	default:
		e.Kind, e.Message = connector.WrongAddress, "the server does not know this request; check the address"
	}
	e.Message += fmt.Sprintf(" (%v)", e.Err)
	return e
}

// TransportError classifies a request without a complete response. The cause's text is left out, because it
// may contain a signed download address.
func TransportError(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return ctx.Err()
	}
	if e, ok := errors.AsType[*connector.Error](err); ok {
		return e
	}
	if _, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		return &connector.Error{
			Kind:    connector.WrongAddress,
			Message: "the server's TLS certificate is not trusted, or is for another host",
			Err:     err,
		}
	}
	if errors.Is(err, http.ErrSchemeMismatch) {
		return &connector.Error{
			Kind:    connector.WrongAddress,
			Message: "the server does not use TLS on this port; check the address",
			Err:     err,
		}
	}
	return &connector.Error{
		Kind:    connector.Unavailable,
		Message: "the connection to the server failed; check the host and port, and that it is running",
		Err:     err,
	}
}

// Malformed returns the error for a response that is not what the service documents. cause may be nil.
func Malformed(cause error) error {
	return &connector.Error{
		Kind:    connector.Unavailable,
		Err:     cause,
		Message: "the server's response is incomplete or not of the expected format; check that the address is the service's, not a login page",
	}
}

// Explain replaces the message of an error of one kind, and names the setting to fix. It returns others unchanged.
func Explain(err error, kind connector.Kind, setting, message string) error {
	if e, ok := errors.AsType[*connector.Error](err); ok && e.Kind == kind && e.Setting == "" {
		return &connector.Error{Kind: kind, Setting: setting, Message: message, Err: e.Err}
	}
	return err
}

// IsNotFound reports whether the server said that there is no such resource.
func IsNotFound(err error) bool {
	return StatusOf(err) == http.StatusNotFound || StatusOf(err) == http.StatusGone
}

// GoneIfNotFound converts the error of a fetch.
func GoneIfNotFound(err error) error {
	if IsNotFound(err) {
		return connector.Errorf(connector.Gone, "the item no longer exists")
	}
	return err
}

// permanent marks an error that [Retry] returns at once.
type permanent struct{ error }

// Retry calls try until it succeeds, fails for good, or has been throttled or unavailable too often. It obeys
// Retry-After, and otherwise backs off exponentially.
func Retry(ctx context.Context, cfg connector.Config, try func() error) error {
	sleep := cfg.Sleep
	if sleep == nil {
		sleep = ctxtime.Sleep
	}
	var waited time.Duration
	for attempt := 1; ; attempt++ {
		err := try()
		if p, ok := errors.AsType[permanent](err); ok {
			return p.error
		}
		wait, ok := retryDelay(err, attempt)
		waited += wait
		if !ok || waited > 3*connector.MaxWait {
			return err
		}
		if sleep(ctx, wait) != nil {
			return cmp.Or(ctx.Err(), err)
		}
	}
}

// The number of attempts ends these sequences before they reach their maximum.
var (
	throttledBackoff   = backoff.Exponential{Initial: time.Second, Max: time.Hour}
	unavailableBackoff = backoff.Exponential{Initial: 200 * time.Millisecond, Max: time.Hour}
)

// retryDelay returns how long to wait after a failed attempt, or false to give up.
func retryDelay(err error, attempt int) (time.Duration, bool) {
	switch e, ok := errors.AsType[*connector.Error](err); {
	case !ok || e.RetryAfter > connector.MaxWait:
	case e.Kind == connector.Throttled:
		return max(throttledBackoff.Delay(attempt-1), e.RetryAfter), attempt < throttledAttempts
	case e.Kind == connector.Unavailable:
		return max(unavailableBackoff.Delay(attempt-1), e.RetryAfter), attempt < attempts
	}
	return 0, false
}
