// Package porttest reserves loopback ports for servers that bind later, or again after a restart.
//
// An ephemeral port cannot do that: once it is closed, the kernel may give it to any process.
// These ports lie below the ephemeral range. A reservation holds a second socket as a lock, so
// test binaries that run side by side never get the same port.
package porttest

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"runtime"
	"syscall"
	"testing"
)

// Ports from first to first+count-1 are handed out. The lock of each is the UDP port count above it.
const first, count = 10_000, 11_000

// Reservation is a row of consecutive ports that were free for TCP and UDP.
type Reservation struct {
	Port  int // the first of the row
	locks []io.Closer
}

// Reserve finds n consecutive ports. The caller releases them.
func Reserve(ctx context.Context, n int) (*Reservation, error) {
	for range 1000 {
		r := &Reservation{Port: first + rand.IntN(count-n+1)}
		if r.acquire(ctx, n) {
			return r, nil
		}
		r.Release()
	}
	return nil, errors.New("porttest: no free port")
}

// Row reserves n consecutive ports until the test ends, and returns the first.
func Row(t testing.TB, n int) int {
	t.Helper()
	r, err := Reserve(context.WithoutCancel(t.Context()), n)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(r.Release)
	return r.Port
}

// Addr reserves a port until the test ends, and returns its address.
func Addr(t testing.TB) string {
	t.Helper()
	return loopback(Row(t, 1))
}

// Addr returns the address of the first port.
func (r *Reservation) Addr() string { return loopback(r.Port) }

// Release ends the reservation. It accepts nil, and may be called twice.
func (r *Reservation) Release() {
	if r == nil {
		return
	}
	for _, lock := range r.locks {
		_ = lock.Close() // the socket was never used
	}
	r.locks = nil
}

func (r *Reservation) acquire(ctx context.Context, n int) bool {
	for port := r.Port; port < r.Port+n; port++ {
		lock, err := new(net.ListenConfig).ListenPacket(ctx, "udp", loopback(port+count))
		if err != nil {
			return false
		}
		r.locks = append(r.locks, lock)
		if !Free(ctx, port) {
			return false
		}
	}
	return true
}

// Free reports whether a port can be bound for TCP and UDP.
func Free(ctx context.Context, port int) bool {
	// A child that is forked while the probe is open keeps the port bound until it execs, which
	// takes long on a busy machine. On some other systems, package net takes this lock itself.
	if runtime.GOOS == "linux" {
		// Package os forks once without that lock, to detect pidfd support. This makes it do so now.
		if self, err := os.FindProcess(os.Getpid()); err == nil {
			_ = self.Release() // never fails on Linux
		}
		syscall.ForkLock.RLock()
		defer syscall.ForkLock.RUnlock()
	}
	var lc net.ListenConfig
	tcp, err := lc.Listen(ctx, "tcp", loopback(port))
	if err != nil {
		return false
	}
	udp, err := lc.ListenPacket(ctx, "udp", loopback(port))
	if err == nil {
		err = udp.Close()
	}
	return errors.Join(err, tcp.Close()) == nil
}

func loopback(port int) string { return fmt.Sprintf("127.0.0.1:%d", port) }
