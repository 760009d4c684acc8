package fetch

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"time"

	"granary.dev/granary/client/backoff"
	"granary.dev/granary/internal/pipeline"
)

// Reasons of fetch failures, stable across releases.
const (
	ReasonURL              = "URL_NOT_VALID"       // cannot be fetched as written
	ReasonAddress          = "ADDRESS_NOT_ALLOWED" // the URL holds an address that is not public
	ReasonTooLarge         = "TOO_LARGE"           // more bytes than Config.MaxBytes
	ReasonTooManyRedirects = "TOO_MANY_REDIRECTS"  // more than maxRedirects
	ReasonStatus           = "HTTP_STATUS"         // unexpected HTTP status; see StatusError
	ReasonTimeout          = "TIMEOUT"             // Config.Timeout, HeaderTimeout, or the caller's deadline
	ReasonTLS              = "TLS_FAILED"          // no trusted connection
	ReasonDNS              = "DNS_FAILED"          // the name has no address, or none that is public
	ReasonConnection       = "CONNECTION_FAILED"   // refused, reset or cut short
	ReasonEncoding         = "ENCODING_NOT_SUPPORTED"
)

// These end the message of a refusal with the setting that allows the address.
const (
	allowLoopback = "; to reach one service on the server's own machine, start the server with --allow-address HOST:PORT, " +
		"or with --allow-loopback (fetch.allow_loopback) for all of them"
	allowNetwork = "; an operator can allow one service with fetch.allow_addresses, or a private network with fetch.allow_networks"
	allowPort    = allowNetwork + ", and a port with fetch.ports"
	allowAnyHost = allowNetwork + ", and the server's own machine with --allow-loopback"
)

// StatusError is the cause of an HTTP_STATUS failure.
type StatusError struct {
	Code       int           // e.g. 503
	RetryAfter time.Duration // from Retry-After, at most a day; 0 if absent
}

// Error implements error.
func (e *StatusError) Error() string { return fmt.Sprintf("status %d", e.Code) }

// IsThrottled reports whether the server asked the client to back off.
func (e *StatusError) IsThrottled() bool {
	return e.Code == http.StatusTooManyRequests || e.Code == http.StatusServiceUnavailable
}

func fetchError(reason, message string, retryable bool, cause error) error {
	return &pipeline.Error{Stage: "fetch", Reason: reason, Message: message, Retryable: retryable, Err: cause}
}

const cannotFetch = "the URL cannot be fetched: "

func urlError(what string, cause error) error {
	return fetchError(ReasonURL, cannotFetch+what, false, cause)
}

// refusedError reports a blocked address. It is only logged; see [unresolvedError].
type refusedError struct{ why error }

// Error implements error.
func (e *refusedError) Error() string { return "refused: " + e.why.Error() }

// unresolvedError is returned both for a nonexistent host name and for one with only blocked
// addresses. Distinguishing them would let a tenant enumerate the names of the server's network,
// so the cause is only logged.
func unresolvedError(cause error) error {
	return fetchError(ReasonDNS, "the host name does not resolve to a public IP address"+allowAnyHost, false, cause)
}

// statusError converts an unexpected status to an error, which is retryable only if the status may
// be transient.
func statusError(resp *http.Response) error {
	e := &StatusError{Code: resp.StatusCode, RetryAfter: RetryAfter(resp)}
	retry := e.Code == http.StatusRequestTimeout || e.Code == http.StatusTooManyRequests || e.Code >= 500
	return fetchError(ReasonStatus, fmt.Sprintf("the server returned HTTP status %d", e.Code), retry, e)
}

// RetryAfter returns how long a response asks to wait, at most a day; 0 if it does not say.
func RetryAfter(resp *http.Response) time.Duration {
	delay, _ := backoff.ParseRetryAfter(resp.Header.Get("Retry-After"), time.Now(), 24*time.Hour)
	return delay
}

// transportError classifies a failed request. parent is the caller's context; its cancellation is
// not a failure of the source.
func transportError(parent context.Context, err error) error {
	if parent.Err() != nil && errors.Is(parent.Err(), context.Canceled) {
		return fmt.Errorf("fetch: %w", parent.Err())
	}
	if e, ok := errors.AsType[*pipeline.Error](err); ok {
		return e // from the redirect, address or size check
	}
	err = WithoutURL(err)
	if e, ok := errors.AsType[*net.OpError](err); ok && e.Op == "proxyconnect" {
		return fetchError(ReasonConnection, "the connection to the proxy failed; check fetch.proxy", true, e)
	}
	if isTLS(err) {
		return fetchError(ReasonTLS, "a trusted TLS connection to the server could not be established", false, err)
	}
	if e, ok := errors.AsType[*net.DNSError](err); ok && e.IsNotFound {
		return unresolvedError(err)
	} else if ok {
		return fetchError(ReasonDNS, "the host name could not be resolved", true, err)
	}
	if e, ok := errors.AsType[net.Error](err); ok && e.Timeout() || errors.Is(err, context.DeadlineExceeded) {
		return fetchError(ReasonTimeout, "the request timed out", true, err)
	}
	return fetchError(ReasonConnection, "the connection to the server failed", true, connectionCause(err))
}

// WithoutURL unwraps the HTTP client's url.Error. A URL's query may contain a signature or token,
// and causes are logged.
func WithoutURL(err error) error {
	if e, ok := errors.AsType[*url.Error](err); ok {
		return e.Err
	}
	return err
}

// connectionCause keeps only system-level connection errors. Other errors may quote what the
// server sent: a redirect, a header or its first bytes.
func connectionCause(err error) error {
	if e, ok := errors.AsType[*net.OpError](err); ok {
		return e
	}
	for _, known := range []error{io.ErrUnexpectedEOF, io.EOF, net.ErrClosed} {
		if errors.Is(err, known) {
			return known
		}
	}
	return fmt.Errorf("invalid HTTP response (%T)", err)
}

// isTLS reports whether err is a TLS handshake failure.
func isTLS(err error) bool {
	return errors.Is(err, http.ErrSchemeMismatch) || wraps[*tls.CertificateVerificationError](err) ||
		wraps[tls.RecordHeaderError](err) ||
		wraps[tls.AlertError](err) ||
		wraps[x509.UnknownAuthorityError](err) ||
		wraps[x509.HostnameError](err)
}

func wraps[E error](err error) bool {
	_, ok := errors.AsType[E](err)
	return ok
}
