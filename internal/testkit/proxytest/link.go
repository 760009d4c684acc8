// Package proxytest injects network faults between a test and a server.
package proxytest

import (
	"context"
	"errors"
	"io"
	"net"
	"sync"
	"testing"
)

// Link is a TCP proxy with fault injection. Cut closes its connections and rejects new ones until Mend.
// Hold stalls all bytes until Release, like a network that silently drops packets.
type Link struct {
	to string
	l  net.Listener
	wg sync.WaitGroup

	mu    sync.Mutex
	conns map[net.Conn]struct{}
	cut   bool
	held  chan struct{} // closed while bytes may pass
	done  bool
}

// NewLink starts a proxy to an address, and closes it when the test ends.
func NewLink(t testing.TB, to string) *Link {
	t.Helper()
	k := Open(t, to)
	t.Cleanup(k.Close)
	return k
}

// Open is NewLink for a caller that closes the link.
func Open(t testing.TB, to string) *Link {
	t.Helper()
	l, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	// Links outlive the test's context, because nodes stop after it ends.
	ctx := context.WithoutCancel(t.Context())
	k := &Link{to: to, l: l, conns: make(map[net.Conn]struct{}), held: make(chan struct{})}
	close(k.held)
	k.wg.Go(func() { k.accept(ctx) })
	return k
}

// Close ends the link and its connections.
func (k *Link) Close() {
	k.mu.Lock()
	k.done = true
	k.mu.Unlock()
	k.Release()
	_ = k.l.Close()
	k.drop()
	k.wg.Wait()
}

// Addr returns the proxy's own address.
func (k *Link) Addr() string { return k.l.Addr().String() }

// Cut ends every connection and refuses new ones until Mend.
func (k *Link) Cut() {
	k.mu.Lock()
	k.cut = true
	k.mu.Unlock()
	k.drop()
}

// Mend lets connections through again.
func (k *Link) Mend() {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.cut = false
}

// Hold stalls all bytes until Release. Connections stay open.
func (k *Link) Hold() {
	k.mu.Lock()
	defer k.mu.Unlock()
	select {
	case <-k.held:
		k.held = make(chan struct{})
	default: // already held: keep the channel that goroutines wait on
	}
}

// Release lets bytes pass again, those that were held first.
func (k *Link) Release() {
	k.mu.Lock()
	defer k.mu.Unlock()
	select {
	case <-k.held:
	default:
		close(k.held)
	}
}

// Passes reports whether the link is neither cut nor held.
func (k *Link) Passes() bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	select {
	case <-k.held:
		return !k.cut
	default:
		return false
	}
}

func (k *Link) gate() <-chan struct{} {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.held
}

func (k *Link) drop() {
	k.mu.Lock()
	defer k.mu.Unlock()
	for c := range k.conns {
		_ = c.Close()
	}
}

// add tracks a connection, or closes it if the link is cut or closed.
func (k *Link) add(c net.Conn) bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.cut || k.done {
		_ = c.Close()
		return false
	}
	k.conns[c] = struct{}{}
	return true
}

func (k *Link) remove(conns ...net.Conn) {
	for _, c := range conns {
		_ = c.Close()
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, c := range conns {
		delete(k.conns, c)
	}
}

func (k *Link) accept(ctx context.Context) {
	for {
		in, err := k.l.Accept()
		if err != nil {
			return
		}
		if k.add(in) {
			k.wg.Go(func() { k.join(ctx, in) })
		}
	}
}

// join dials the target, and forwards bytes both ways until either side ends.
func (k *Link) join(ctx context.Context, in net.Conn) {
	out, err := new(net.Dialer).DialContext(ctx, "tcp", k.to)
	if err != nil || !k.add(out) {
		k.remove(in)
		return
	}
	var both sync.WaitGroup
	both.Go(func() { k.pass(in, out) })
	both.Go(func() { k.pass(out, in) })
	both.Wait()
	k.remove(in, out)
}

// pass forwards one direction until it ends. A clean close is forwarded after the data, so that what a
// client sent before giving up still arrives, however late.
func (k *Link) pass(from, to net.Conn) {
	buf := make([]byte, 32<<10)
	for {
		n, err := from.Read(buf)
		<-k.gate()
		if n > 0 {
			if _, err := to.Write(buf[:n]); err != nil {
				break
			}
		}
		if errors.Is(err, io.EOF) {
			if half, ok := to.(*net.TCPConn); ok && half.CloseWrite() == nil {
				return
			}
		}
		if err != nil {
			break
		}
	}
	_, _ = from.Close(), to.Close()
}
