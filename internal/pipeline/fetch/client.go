package fetch

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"
)

// Client returns an HTTP client for connectors. Every request, redirect and connection passes the checks of
// [Fetcher.Fetch], and fails with its errors. A response may take any time, but may not stall for Config.Timeout. The
// caller limits its size, and closes the client's idle connections.
func (f *Fetcher) Client() *http.Client {
	tr := f.client.Transport.(*http.Transport).Clone()
	tr.DisableKeepAlives, tr.ResponseHeaderTimeout = false, f.cfg.Timeout // a server may need long to list a folder
	tr.IdleConnTimeout, tr.MaxIdleConnsPerHost, tr.MaxIdleConns = idleConnTimeout, idlePerHost, 4*idlePerHost
	return &http.Client{Transport: guardedTransport{tr, f}, CheckRedirect: f.redirect}
}

// MaxBytes returns the size limit of a document.
func (f *Fetcher) MaxBytes() int64 { return f.cfg.MaxBytes }

type guardedTransport struct {
	*http.Transport
	f *Fetcher
}

// RoundTrip implements http.RoundTripper.
func (t guardedTransport) RoundTrip(req *http.Request) (*http.Response, error) {
	if err := t.f.checkURL(req.URL); err != nil {
		if req.Body != nil {
			_ = req.Body.Close()
		}
		return nil, err
	}
	parent := req.Context()
	ctx, cancel := context.WithCancelCause(parent)
	req = req.Clone(context.WithValue(ctx, fetchKey{}, ctx))
	if req.Header == nil {
		req.Header = make(http.Header)
	}
	if req.Header.Get("User-Agent") == "" {
		req.Header.Set("User-Agent", t.f.cfg.UserAgent)
	}
	resp, err := t.Transport.RoundTrip(req)
	if err != nil {
		cancel(nil)
		return nil, transportError(parent, err)
	}
	resp.Body = &watchedBody{ReadCloser: resp.Body, parent: parent, cancel: cancel, timeout: t.f.cfg.Timeout}
	return resp, nil
}

// watchedBody fails a read that stalls. The time between reads is the caller's, and does not count.
type watchedBody struct {
	io.ReadCloser
	parent  context.Context
	cancel  context.CancelCauseFunc
	timeout time.Duration
}

func (b *watchedBody) Read(p []byte) (int, error) {
	defer time.AfterFunc(b.timeout, func() { b.cancel(context.DeadlineExceeded) }).Stop()
	n, err := b.ReadCloser.Read(p)
	if err != nil && !errors.Is(err, io.EOF) {
		err = transportError(b.parent, err)
	}
	return n, err
}

func (b *watchedBody) Close() error {
	defer b.cancel(nil)
	return b.ReadCloser.Close()
}

// ThrottledFor reports whether a response asks the client to back off, and for how long; 0 if it does not say.
func ThrottledFor(resp *http.Response) (time.Duration, bool) {
	return RetryAfter(resp), (&StatusError{Code: resp.StatusCode}).IsThrottled()
}

type headerKey struct{}

// secretHeader is a set of headers for one origin.
type secretHeader struct {
	origin *url.URL
	header http.Header
}

// WithHeader makes the fetches of a context send a header to the origin of an address, and to no other.
func WithHeader(ctx context.Context, address string, header http.Header) context.Context {
	origin, err := url.Parse(address)
	if err != nil {
		return ctx
	}
	return context.WithValue(ctx, headerKey{}, secretHeader{origin, header})
}

// setSecretHeader adds the context's header to a request for its origin. It removes it from any other, because a
// redirect copies the headers of the first request.
func setSecretHeader(req *http.Request) {
	s, ok := req.Context().Value(headerKey{}).(secretHeader)
	if !ok {
		return
	}
	same := req.URL.Scheme == s.origin.Scheme && strings.EqualFold(req.URL.Hostname(), s.origin.Hostname()) &&
		portOf(req.URL) == portOf(s.origin)
	for name, values := range s.header {
		req.Header.Del(name)
		if same {
			req.Header[name] = values
		}
	}
}
