package fetch

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"sync/atomic"
	"testing"

	"granary.dev/granary/internal/pipeline"
)

func portOfServer(s *httptest.Server) uint16 { return uint16(s.Listener.Addr().(*net.TCPAddr).Port) }

func TestTheConnectorsClientGuardsEveryHop_K6(t *testing.T) {
	var reached atomic.Int64
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		reached.Add(1)
		http.Redirect(w, r, r.URL.Query().Get("to"), http.StatusFound)
	}))
	defer s.Close()
	other := httptest.NewServer(
		http.HandlerFunc(
			func(http.ResponseWriter, *http.Request) { t.Error("a port that is not allowed was reached") },
		),
	)
	defer other.Close()
	loopback := netip.MustParseAddr("127.0.0.1")
	cfg := Config{
		Ports:  []uint16{portOfServer(s)},
		Lookup: func(context.Context, string) ([]netip.Addr, error) { return []netip.Addr{loopback}, nil },
	}
	want := func(address, reason string, requests int64) {
		t.Helper()
		client := New(cfg).Client()
		defer client.CloseIdleConnections()
		_, err := client.Get(address)
		if e, ok := errors.AsType[*pipeline.Error](err); !ok || e.Reason != reason || reached.Swap(0) != requests {
			t.Errorf("%s: %v, want %s after %d requests", address, err, reason, requests)
		}
	}
	_, port, _ := net.SplitHostPort(s.Listener.Addr().String())
	want(s.URL, ReasonAddress, 0)
	want("http://localhost:"+port, ReasonDNS, 0)
	cfg.AllowedNetworks = []netip.Prefix{netip.PrefixFrom(loopback, 32)}
	want(s.URL+"/?to="+other.URL, ReasonURL, 1)
}

func TestSecretHeadersStayWithTheirOrigin_K6(t *testing.T) {
	var own, foreign atomic.Value
	other := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		foreign.Store(r.Header.Get("X-Key") + r.Header.Get("Cookie"))
	}))
	defer other.Close()
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		own.Store(r.Header.Get("X-Key") + r.Header.Get("Cookie"))
		http.Redirect(w, r, other.URL, http.StatusFound)
	}))
	defer s.Close()
	f := New(Config{
		Ports:           []uint16{portOfServer(s), portOfServer(other)},
		AllowedNetworks: []netip.Prefix{netip.MustParsePrefix("127.0.0.1/32")},
	})
	ctx := WithHeader(t.Context(), s.URL+"/docs/", http.Header{"X-Key": {"k"}, "Cookie": {"c=1"}})
	for _, address := range []string{s.URL, other.URL} {
		if _, err := f.Fetch(ctx, address, io.Discard); err != nil || own.Load() != "kc=1" || foreign.Load() != "" {
			t.Errorf("%s: %v; its origin got %q, and another %q", address, err, own.Load(), foreign.Load())
		}
	}
}
