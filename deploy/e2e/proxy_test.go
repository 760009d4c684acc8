package e2e

import (
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"sync"
	"testing"
)

// faultyProxy is a TCP proxy to a server, which injects faults on request.
type faultyProxy struct {
	url, control string
	target       string
	mu           sync.Mutex
	open         map[net.Conn]bool
	dropResponse bool // closes the next connection that gets a response, before forwarding it
}

// newFaultyProxy starts a proxy. Programs under test POST to /cut or /swallow on its control URL.
func newFaultyProxy(t *testing.T, s *server) *faultyProxy {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	w := &faultyProxy{url: "http://" + listener.Addr().String(), target: s.addr, open: map[net.Conn]bool{}}
	control := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/cut":
			w.cut()
		case "/swallow":
			w.lose()
		}
	}))
	w.control = control.URL
	var carrying sync.WaitGroup
	carrying.Go(func() {
		for {
			client, err := listener.Accept()
			if err != nil {
				return
			}
			carrying.Go(func() { w.carry(client) })
		}
	})
	t.Cleanup(func() {
		control.Close()
		_ = listener.Close()
		w.cut()
		carrying.Wait()
	})
	return w
}

func (w *faultyProxy) lose() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.dropResponse = true
}

func (w *faultyProxy) cut() {
	w.mu.Lock()
	defer w.mu.Unlock()
	for c := range w.open {
		_ = c.Close()
	}
}

// hold tracks an open connection so that it can be cut, or closes it.
func (w *faultyProxy) hold(c net.Conn, open bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.open[c] = open; !open {
		delete(w.open, c)
		_ = c.Close()
	}
}

func (w *faultyProxy) carry(client net.Conn) {
	w.hold(client, true)
	defer w.hold(client, false)
	there, err := net.Dial("tcp", w.target)
	if err != nil {
		return
	}
	w.hold(there, true)
	defer w.hold(there, false)
	var asking sync.WaitGroup
	defer asking.Wait()
	asking.Go(func() {
		_, _ = io.Copy(there, client)
		_ = there.Close()
	})
	defer func() { _ = client.Close() }()
	answer := make([]byte, 64<<10)
	for {
		n, err := there.Read(answer)
		w.mu.Lock()
		lost := w.dropResponse && n > 0
		w.dropResponse = w.dropResponse && !lost
		w.mu.Unlock()
		if err != nil || lost {
			return
		}
		if _, err := client.Write(answer[:n]); err != nil {
			return
		}
	}
}

// newLimitingProxy starts a reverse proxy that rejects larger requests than limit as nginx does, and returns its URL.
func newLimitingProxy(t *testing.T, s *server, limit int64) string {
	forward := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: s.addr})
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.ContentLength <= limit {
			forward.ServeHTTP(w, r)
			return
		}

		_, _ = io.Copy(io.Discard, r.Body) // a client that is still writing would miss the response
		w.Header().Set("Content-Type", "text/html")
		w.WriteHeader(http.StatusRequestEntityTooLarge)
		_, _ = io.WriteString(w, "<h1>413 Request Entity Too Large</h1>")
	}))
	t.Cleanup(proxy.Close)
	return proxy.URL
}
