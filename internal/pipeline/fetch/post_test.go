package fetch

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"granary.dev/granary/internal/pipeline"
)

// B1: webhook posts have the same SSRF guard as fetches, for addresses, names and redirects. Errors reveal
// nothing about the server's network.
func TestB1_PostsAreUnderTheSameGuard(t *testing.T) {
	var reached atomic.Int32
	base, port := serve(t, func(w http.ResponseWriter, r *http.Request) {
		reached.Add(1)
		http.Redirect(w, r, "http://127.0.0.1/inside", http.StatusTemporaryRedirect)
	})
	f, refused := Recorded(t, Config{Ports: []uint16{80, port}, Lookup: answers("10.0.0.1")})
	p := f.Poster()
	t.Cleanup(p.Close)
	for url, reason := range map[string]string{
		base:                      ReasonAddress,
		"http://169.254.169.254/": ReasonAddress,
		"http://[::1]/":           ReasonAddress,
		"http://example.com:22/":  ReasonURL,
		"file:///etc/passwd":      ReasonURL,
		"http://wiki.corp.test/":  ReasonDNS,
	} {
		_, err := p.Post(t.Context(), url, nil, nil)
		if got := pipeline.ReasonOf(err); got != reason {
			t.Errorf("%s: %v, want %s", url, err, reason)
		}
		if err := p.Check(url); (err == nil) != (reason == ReasonDNS) {
			t.Errorf("check of %s: %v", url, err)
		}
	}
	if got := refused(); len(got) != 1 || got[0] != "10.0.0.1:80" || reached.Load() > 0 {
		t.Errorf("refused %q, reached %d times", got, reached.Load())
	}
	// A redirect is returned as the response, and never followed.
	f, refused = Recorded(t, local(80, port))
	allowed := f.Poster()
	t.Cleanup(allowed.Close)
	if a, err := allowed.Post(
		t.Context(),
		base,
		nil,
		[]byte("{}"),
	); err != nil || a.Status != http.StatusTemporaryRedirect || reached.Load() != 1 ||
		len(refused()) > 0 {
		t.Errorf("%+v, %v, reached %d times", a, err, reached.Load())
	}
}

// Post reports the response status and reuses one connection, whatever the size of the body.
func TestPostReportsTheResponseStatus(t *testing.T) {
	var connections atomic.Int32
	s := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		if r.Method != http.MethodPost || r.Header.Get("Webhook-Id") != "m1" || r.Header.Get("Idempotency-Key") != "" ||
			r.Header.Get("User-Agent") != "granary-fetch/1" ||
			string(body) != "{}" {
			t.Errorf("%s %v %q", r.Method, r.Header, body)
		}
		switch r.URL.Path {
		case "/gone":
			w.WriteHeader(http.StatusGone)
		case "/busy":
			w.Header().Set("Retry-After", "120")
			w.WriteHeader(http.StatusTooManyRequests)
		case "/long":
			_, _ = io.WriteString(w, strings.Repeat("x", maxDrainBytes/2))
		case "/endless":
			for r.Context().Err() == nil {
				if _, err := io.WriteString(w, strings.Repeat("x", 1<<16)); err != nil {
					return
				}
			}
		}
	}))
	s.Config.ConnState = func(_ net.Conn, state http.ConnState) {
		if state == http.StateNew {
			connections.Add(1)
		}
	}
	s.Start()
	t.Cleanup(s.Close)
	p := guarded(t, local(s.Listener.Addr().(*net.TCPAddr).AddrPort().Port())).Poster()
	t.Cleanup(p.Close)
	for _, c := range []struct {
		path string
		want PostResponse
	}{
		{"/", PostResponse{Status: 200}}, {"/gone", PostResponse{Status: 410}}, {"/busy", PostResponse{Status: 429, RetryAfter: 2 * time.Minute}}, {"/long", PostResponse{Status: 200}},
		{"/endless", PostResponse{Status: 200}},
	} {
		got, err := p.Post(t.Context(), s.URL+c.path, http.Header{"Webhook-Id": {"m1"}}, []byte("{}"))
		if err != nil || got != c.want {
			t.Errorf("%s: %+v, %v", c.path, got, err)
		}
	}
	if n := connections.Load(); n != 1 {
		t.Errorf("%d connections", n)
	}
}

// A post to an unresponsive endpoint ends at the timeout.
func TestPostTimesOut(t *testing.T) {
	base, port := serve(t, func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() })
	c := local(port)
	c.Timeout = 50 * time.Millisecond
	p := guarded(t, c).Poster()
	t.Cleanup(p.Close)
	_, err := p.Post(t.Context(), base, nil, nil)
	if e := wantReason(t, err, ReasonTimeout); !e.Retryable {
		t.Error(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := p.Post(ctx, base, nil, nil); !errors.Is(err, context.Canceled) {
		t.Errorf("given up: %v", err)
	}
}
