package cmdutil

import (
	"bytes"
	"context"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"granary.dev/granary/client"
	"granary.dev/granary/client/bodylimit"
)

// probeTimeout limits the probe for unencrypted HTTP/2 (h2c).
const probeTimeout = 2 * time.Second

// Transport uses HTTP/2 where the server supports it, also over http://, and HTTP/1.1 otherwise. HTTP/2 lets the
// server reject a streaming upload early, and multiplexes parallel calls on one connection.
type Transport struct {
	h2c, other *http.Transport
	probeURL   string
	// reached is set by the first response.
	reached atomic.Bool
	// warned is set by the first response that has a warning, except one about the effect of a change.
	warned   atomic.Bool
	warnings *Warnings

	mu     sync.Mutex
	chosen *http.Transport
}

func newTransport(server string, warnings *Warnings) *Transport {
	return &Transport{
		h2c:      httpTransport(func(p *http.Protocols) { p.SetUnencryptedHTTP2(true) }),
		other:    httpTransport(func(p *http.Protocols) { p.SetHTTP1(true); p.SetHTTP2(true) }),
		probeURL: server + "/health",
		warnings: warnings,
	}
}

// httpTransport sets no overall timeout, because a watch may last for days. Pings detect a dead connection.
func httpTransport(protocols func(*http.Protocols)) *http.Transport {
	t := &http.Transport{
		Proxy:               http.ProxyFromEnvironment,
		DialContext:         (&net.Dialer{Timeout: 5 * time.Second, KeepAlive: 15 * time.Second}).DialContext,
		TLSHandshakeTimeout: 10 * time.Second,
		IdleConnTimeout:     90 * time.Second,
		Protocols:           new(http.Protocols),
		HTTP2:               &http.HTTP2Config{SendPingTimeout: 15 * time.Second, PingTimeout: 15 * time.Second},
	}
	protocols(t.Protocols)
	return t
}

// RoundTrip implements http.RoundTripper. All calls pass it, so it also prints the server's warnings.
func (t *Transport) RoundTrip(req *http.Request) (*http.Response, error) {
	rt, err := t.choose(req)
	if err != nil {
		if req.Body != nil {
			_ = req.Body.Close() // a RoundTripper owns the body, also when it fails
		}
		return nil, err
	}
	res, err := rt.RoundTrip(req)
	if err != nil {
		return nil, asTLSError(req.URL, err)
	}
	t.reached.Store(true)
	if err := bodylimit.Check(res); err != nil {
		return nil, err
	}

	for _, warning := range client.ParseWarnings(res.Header) {
		if !strings.Contains(warning, "may widen access") {
			t.warned.Store(true)
		}
		t.warnings.Printf("%s", warning)
	}
	return res, nil
}

// choose selects the transport for req. It probes an http:// server for h2c once, with a separate HEAD request,
// because a streamed body could not be sent again over HTTP/1.1.
func (t *Transport) choose(req *http.Request) (*http.Transport, error) {
	if req.URL.Scheme != "http" {
		return t.other, nil
	}

	t.mu.Lock()
	defer t.mu.Unlock()
	if t.chosen != nil {
		return t.chosen, nil
	}

	ctx, cancel := context.WithTimeout(req.Context(), probeTimeout)
	defer cancel()
	probe, err := http.NewRequestWithContext(ctx, http.MethodHead, t.probeURL, http.NoBody)
	if err != nil {
		return nil, err
	}

	res, err := t.h2c.RoundTrip(probe)
	switch {
	case err == nil:
		_ = res.Body.Close()
		t.chosen = t.h2c
	case IsDialError(err) || req.Context().Err() != nil:
		return nil, err
	case t.requiresTLS(ctx):
		return nil, tlsRequired(req.URL)
	default:
		t.chosen = t.other
	}

	return t.chosen, nil
}

// requiresTLS reports whether the server rejects plain HTTP on a TLS port. Go, nginx and Apache
// all respond with status 400 and a text that names HTTPS. The probe carries no token.
func (t *Transport) requiresTLS(ctx context.Context) bool {
	probe, err := http.NewRequestWithContext(ctx, http.MethodGet, t.probeURL, http.NoBody)
	if err != nil {
		return false
	}
	res, err := t.other.RoundTrip(probe)
	if err != nil {
		return false
	}
	defer func() { _ = res.Body.Close() }()
	text, _ := io.ReadAll(io.LimitReader(res.Body, 1024)) // the server may reset the connection after the text
	return res.StatusCode == http.StatusBadRequest && bytes.Contains(text, []byte("HTTPS"))
}

// Close closes idle connections.
func (t *Transport) Close() {
	t.h2c.CloseIdleConnections()
	t.other.CloseIdleConnections()
}
