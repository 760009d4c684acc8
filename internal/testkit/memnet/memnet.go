// Package memnet is an in-memory network for tests. A goroutine that waits on a real socket
// keeps the fake clock of [testing/synctest] from advancing; one that waits on this network
// does not.
package memnet

import (
	"context"
	"fmt"
	"net"
	"strings"
	"sync"
	"syscall"
)

// host is in all addresses of the network. The name is reserved and never resolves.
const host = "memnet.invalid:"

// Network connects dialers to listeners with unbuffered pipes. The zero value is ready to use.
type Network struct {
	mu        sync.Mutex
	last      int
	listeners map[string]*listener
}

// Addr returns a new address on which nothing listens.
func (n *Network) Addr() string {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.last++
	return fmt.Sprint(host, n.last)
}

// Listen listens in memory on an address from [Network.Addr], and with TCP on any other.
func (n *Network) Listen(ctx context.Context, addr string) (net.Listener, error) {
	if !strings.HasPrefix(addr, host) {
		return new(net.ListenConfig).Listen(ctx, "tcp", addr)
	}
	l := &listener{addr: address(addr), conns: make(chan net.Conn), closed: make(chan struct{})}
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.listeners == nil {
		n.listeners = make(map[string]*listener)
	}
	n.listeners[addr] = l
	return l, nil
}

// DialContext replaces [net.Dialer.DialContext], which it calls for addresses of other networks.
func (n *Network) DialContext(ctx context.Context, network, addr string) (net.Conn, error) {
	if !strings.HasPrefix(addr, host) {
		return new(net.Dialer).DialContext(ctx, network, addr)
	}
	n.mu.Lock()
	l := n.listeners[addr]
	n.mu.Unlock()
	if l != nil {
		client, server := net.Pipe()
		select {
		case l.conns <- server:
			return client, nil
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-l.closed:
		}
	}
	return nil, &net.OpError{Op: "dial", Net: network, Addr: address(addr), Err: syscall.ECONNREFUSED}
}

type address string

func (address) Network() string  { return "memnet" }
func (a address) String() string { return string(a) }

type listener struct {
	addr   address
	conns  chan net.Conn
	closed chan struct{}
	once   sync.Once
}

func (l *listener) Addr() net.Addr { return l.addr }

func (l *listener) Accept() (net.Conn, error) {
	select {
	case c := <-l.conns:
		return c, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

func (l *listener) Close() error {
	l.once.Do(func() { close(l.closed) })
	return nil
}
