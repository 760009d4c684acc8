// Package service is the shared code of clients for external services: requests, error
// classification and outage detection.
package service

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"time"

	"granary.dev/granary/client/backoff"
	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/tracing"
)

// Client sends requests to one service. Its errors are a *[pipeline.Error]. All are retryable,
// because an operator can fix the service, its account or its settings.
type Client struct {
	Name     string // used in messages, e.g. "embedding service"
	Settings string // prefix of its settings, e.g. "embedding"
	Stage    string // pipeline stage of its errors
	Prefix   string // prefix of their reasons, e.g. "EMBEDDER"

	Endpoint  string
	Model     string
	Key       Key               // nil: none
	KeyHeader string            // "" sends the key as a bearer token
	Header    map[string]string // further headers of each request

	// TenantTransport is set if a tenant chose the service, and guards its address. Such a service sees no trace,
	// and errors do not refer to the server's configuration.
	TenantTransport http.RoundTripper

	http        *http.Client
	contentType string // of requests; "" is JSON
}

// Open makes a client ready.
func (c Client) Open() *Client {
	if c.Key == nil {
		c.Key = Secret("")
	}

	var transport http.RoundTripper = &http.Transport{
		Proxy:               http.ProxyFromEnvironment,
		DialContext:         (&net.Dialer{Timeout: time.Minute}).DialContext, // a call itself may have much longer
		ForceAttemptHTTP2:   true,
		MaxIdleConnsPerHost: 16,
		IdleConnTimeout:     90 * time.Second,
		TLSHandshakeTimeout: 10 * time.Second,
	}
	if c.isTenants() {
		transport = c.TenantTransport
	}

	// A redirect would carry texts, and on the same host the key, to an address
	// that nobody configured.
	refuse := func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	c.http = &http.Client{Transport: transport, CheckRedirect: refuse}
	return &c
}

func (c *Client) isTenants() bool { return c.TenantTransport != nil }

// At returns a client of another endpoint of the same service. It shares the connections of c.
func (c Client) At(endpoint string) *Client {
	c.Endpoint = endpoint
	return &c
}

// WithContentType returns a client whose requests have another body than JSON. It shares the connections of c.
func (c Client) WithContentType(contentType string) *Client {
	c.contentType = contentType
	return &c
}

// Close closes idle connections. In-flight calls continue.
func (c *Client) Close() { c.http.CloseIdleConnections() }

// Address parses and validates a service URL.
func Address(text string) (*url.URL, error) {
	u, err := url.Parse(text)
	if err != nil || (u.Scheme != "http" && u.Scheme != "https") || u.Host == "" || u.User != nil {
		return nil, errors.New("the URL must be http(s)://host[/path] without credentials")
	}
	return u, nil
}

// Post sends body and returns a response of at most maxBytes, within the time limit.
func (c *Client) Post(parent context.Context, body []byte, limit time.Duration, maxBytes int64) ([]byte, error) {
	ctx, cancel := context.WithTimeout(parent, limit)
	defer cancel()
	resp, err := c.Send(parent, ctx, body)
	if err != nil {
		return nil, err
	}
	defer func() { _ = resp.Body.Close() }()
	data, err := io.ReadAll(io.LimitReader(resp.Body, maxBytes+1))
	if err != nil {
		return nil, c.TransportError(parent, ctx, err)
	}
	if int64(len(data)) > maxBytes {
		return nil, c.BadResponse(fmt.Errorf("%w: more than %d bytes", ErrResponseTooLong, maxBytes))
	}
	return data, nil
}

// Send sends body and returns a 200 response, which the caller must read and close. within is the
// request's context, derived from parent.
func (c *Client) Send(parent, within context.Context, body []byte) (*http.Response, error) {
	req, err := c.request(within, http.MethodPost, c.Endpoint, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	req.Header.Set("Content-Type", cmp.Or(c.contentType, "application/json"))
	resp, err := c.http.Do(req)
	if err != nil {
		return nil, c.TransportError(parent, within, err)
	}
	if resp.StatusCode != http.StatusOK {
		defer func() { _ = resp.Body.Close() }()
		return nil, c.statusError(resp)
	}
	return resp, nil
}

// Get returns up to maxBytes of a 200 response from address, within the time limit.
func (c *Client) Get(parent context.Context, address string, limit time.Duration, maxBytes int64) ([]byte, error) {
	ctx, cancel := context.WithTimeout(parent, limit)
	defer cancel()
	req, err := c.request(ctx, http.MethodGet, address, nil)
	if err != nil {
		return nil, err
	}

	resp, err := c.http.Do(req)
	if err != nil {
		return nil, c.TransportError(parent, ctx, err)
	}
	defer func() { _ = resp.Body.Close() }()
	if resp.StatusCode != http.StatusOK {
		return nil, c.statusError(resp)
	}

	data, err := io.ReadAll(io.LimitReader(resp.Body, maxBytes))
	if err != nil {
		return nil, c.TransportError(parent, ctx, err)
	}
	return data, nil
}

// Reach checks that the service is reachable with a GET of address. Any status below 500 counts as success.
func (c *Client) Reach(ctx context.Context, address string) error {
	req, err := c.request(ctx, http.MethodGet, address, nil)
	if err != nil {
		return err
	}
	resp, err := c.http.Do(req)
	if err != nil {
		return c.TransportError(ctx, ctx, err)
	}
	defer func() { _ = resp.Body.Close() }()
	if resp.StatusCode >= http.StatusInternalServerError {
		return c.statusError(resp)
	}
	return nil
}

func (c *Client) request(ctx context.Context, method, address string, body io.Reader) (*http.Request, error) {
	req, err := http.NewRequestWithContext(ctx, method, address, body)
	if err != nil {
		return nil, fmt.Errorf("make request: %w", err)
	}
	if trace := tracing.Parent(ctx); trace != "" && !c.isTenants() {
		req.Header.Set(tracing.Header, trace) // the operator configured this service, so it may see the trace
	}
	for name, value := range c.Header {
		req.Header.Set(name, value)
	}
	switch key := c.Key.Current(); {
	case key == "":
	case c.KeyHeader != "":
		req.Header.Set(c.KeyHeader, key)
	default:
		req.Header.Set("Authorization", "Bearer "+key)
	}
	return req, nil
}

// keyOf returns the key that a request was sent with, which may have been rotated since.
func (c *Client) keyOf(req *http.Request) Secret {
	switch {
	case req == nil:
		return Secret(c.Key.Current())
	case c.KeyHeader != "":
		return Secret(req.Header.Get(c.KeyHeader))
	}
	return Secret(strings.TrimPrefix(req.Header.Get("Authorization"), "Bearer "))
}

// BadResponse returns the error for a malformed response.
func (c *Client) BadResponse(err error) error {
	return c.Error("BAD_RESPONSE", err, "returned an invalid response. Check %s.url.", c.Settings)
}

// Error returns a service error. message continues the sentence "The NAME".
func (c *Client) Error(reason string, cause error, message string, args ...any) error {
	return &pipeline.Error{
		Stage:     c.Stage,
		Reason:    c.Prefix + "_" + reason,
		Retryable: true,
		Err:       cause,
		Message:   fmt.Sprintf("The %s %s", c.Name, fmt.Sprintf(message, args...)),
	}
}

// TransportError returns the error for a request without a complete response. A cancelled caller gets its
// context's error, which is not a service failure.
func (c *Client) TransportError(parent, within context.Context, err error) error {
	if cause := context.Cause(within); cause != nil && !errors.Is(err, cause) {
		err = fmt.Errorf("%w: %w", cause, err)
	}
	switch {
	case parent.Err() != nil:
		return fmt.Errorf("call %s: %w", c.Name, context.Cause(parent))
	case errors.Is(err, context.DeadlineExceeded):
		return c.Error("TIMEOUT", err, "timed out.")
	}
	if refused, ok := errors.AsType[*pipeline.Error](err); ok && !refused.Retryable { // from the address guard
		return c.Error("UNAVAILABLE", err, "is unreachable: %s.", refused.Message)
	}
	return c.Error("UNAVAILABLE", err, "is unreachable. Check that it is running and that %s.url is correct.",
		c.Settings)
}

// statusError returns the error for a status other than 200.
func (c *Client) statusError(resp *http.Response) error {
	status := readStatusError(resp.StatusCode, resp.Body, c.keyOf(resp.Request))
	var cause error = status
	if after, ok := backoff.ParseRetryAfter(resp.Header.Get("Retry-After"), time.Now(), maxRetryAfter); ok {
		cause = &RetryAfterError{After: after, Err: cause}
	}
	switch code := resp.StatusCode; {
	case status.NoCredit && code == http.StatusTooManyRequests:
		return c.Error("RATE_LIMITED", cause, "says that the account has no credit or quota left. Check its billing.")
	case status.NoCredit:
		return c.Error("REJECTED", cause, "says that the account has no credit left. Check its billing.")
	case code == http.StatusTooManyRequests:
		return c.Error("RATE_LIMITED", cause, "is rate limiting requests.")
	case code == http.StatusForbidden: // also for a region, a model or a network that the account may not use
		return c.Error("UNAUTHORIZED", cause, "denied access (status 403). %s", c.WhereToLook())
	case status.BadKey && c.isTenants():
		return c.Error("UNAUTHORIZED", cause, "rejected the API key. A tenant admin can replace it.")
	case status.BadKey:
		return c.Error("UNAUTHORIZED", cause, "rejected the API key. Check %s.api_key_file or %s on the server.",
			c.Settings, c.keyVariable())
	case status.UnknownModel:
		return c.Error("NOT_FOUND", cause,
			"does not have the model %q. Install the model there, or correct %s.model or %[2]s.url.",
			c.Model, c.Settings)
	case code == http.StatusNotFound:
		return c.Error("NOT_FOUND", cause,
			"was not found (status 404). Check %s.url, which for most services ends in /v1, and the model %q.",
			c.Settings, c.Model)
	case code == http.StatusMethodNotAllowed:
		return c.Error("REJECTED", cause,
			"has no API at this URL (status 405). Check %s.url, which for most services ends in /v1.", c.Settings)
	case code >= http.StatusMultipleChoices && code < http.StatusBadRequest:
		return c.Error("REJECTED", cause,
			"redirects to another URL (status %d), which is not followed. Set %s.url to the final URL.",
			code, c.Settings)
	case code >= http.StatusInternalServerError || code == http.StatusRequestTimeout || code == http.StatusFailedDependency:
		return c.Error("UNAVAILABLE", cause, "failed with status %d.", code)
	default:
		return c.Error("REJECTED", cause,
			"rejects all requests with status %d. %s", code, c.WhereToLook())
	}
}
