// Package porttest gives tests addresses that stay free while nobody listens on them.
//
// A port of the kernel's choice does not: once it is closed, any process may get it. These lie
// below the kernel's range, and below those that whole nodes have in tests (from 16000 on).
package porttest

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"sync/atomic"
	"testing"
)

const size = 2000

// Range is the ports of one package's tests, which run beside those of the others.
type Range struct {
	first int
	next  atomic.Int64
}

// From gives the 2000 ports that begin with first.
func From(first int) *Range {
	r := &Range{first: first}
	r.next.Store(rand.Int64N(size)) // the same tests may run twice on a machine
	return r
}

// Addr gives an address of the loopback interface that is free for TCP and UDP, each time another.
func (r *Range) Addr(t testing.TB) string {
	t.Helper()
	var lc net.ListenConfig
	for range size {
		addr := fmt.Sprintf("127.0.0.1:%d", r.first+int(r.next.Add(1)%size))
		tcp, err := lc.Listen(t.Context(), "tcp", addr)
		if err != nil {
			continue
		}
		udp, err := lc.ListenPacket(t.Context(), "udp", addr)
		if err == nil {
			err = udp.Close()
		}
		if errors.Join(err, tcp.Close()) == nil {
			return addr
		}
	}
	t.Fatal("no free port")
	return ""
}
