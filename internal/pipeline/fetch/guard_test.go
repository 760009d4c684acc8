package fetch

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"slices"
	"sync"
	"testing"
)

// guarded returns a Fetcher that cannot leave this machine, even if its SSRF guard is broken. Each
// connection passes the same hook as a real socket, and is then only made to a loopback address. The
// default resolver knows only localhost.
func guarded(t testing.TB, c Config) *Fetcher {
	t.Helper()
	if c.Lookup == nil {
		c.Lookup = func(_ context.Context, host string) ([]netip.Addr, error) {
			if host == "localhost" {
				return []netip.Addr{netip.MustParseAddr("127.0.0.1")}, nil
			}
			return nil, &net.DNSError{Err: "no such host", Name: host, IsNotFound: true}
		}
	}
	f := New(c)
	connect := f.connect
	f.connect = func(ctx context.Context, network, address string) (net.Conn, error) {
		if err := f.control(network, address, nil); err != nil {
			return nil, &net.OpError{Op: "dial", Net: network, Err: err}
		}
		if to, err := netip.ParseAddrPort(address); err != nil || !to.Addr().Unmap().IsLoopback() {
			t.Errorf("%s passed the guard and would have been dialled", address)
			return nil, errors.New("not dialled: it is not on this machine")
		}
		return connect(ctx, network, address)
	}
	return f
}

// Recorded returns a guarded Fetcher for tests of its callers, and a function that lists the addresses
// blocked so far. None of those is dialled.
func Recorded(t testing.TB, c Config) (f *Fetcher, refused func() []string) {
	t.Helper()
	f = guarded(t, c)
	var mu sync.Mutex
	var seen []string
	connect := f.connect
	f.connect = func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := connect(ctx, network, address)
		if _, no := errors.AsType[*refusedError](err); no {
			mu.Lock()
			defer mu.Unlock()
			seen = append(seen, address)
		}
		return conn, err
	}
	return f, func() []string {
		mu.Lock()
		defer mu.Unlock()
		return slices.Clone(seen)
	}
}

// The guard runs on the socket, so only the address that is actually dialled decides.
func TestB1_GuardRunsOnTheSocket(t *testing.T) {
	l, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	address := l.Addr().(*net.TCPAddr).AddrPort()
	conn, err := New(Config{Ports: []uint16{address.Port()}}).connect(t.Context(), "tcp", address.String())
	if _, refused := errors.AsType[*refusedError](err); !refused {
		t.Errorf("got %v, want a refusal", err)
	}
	if conn != nil {
		_ = conn.Close()
	}
	conn, err = New(local(address.Port())).connect(t.Context(), "tcp", address.String())
	if err != nil {
		t.Fatalf("an allowed address: %v", err)
	}
	_ = conn.Close()
}
