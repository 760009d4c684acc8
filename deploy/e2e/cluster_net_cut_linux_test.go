package e2e

import (
	"context"
	"fmt"
	"net"
	"testing"
	"time"

	"granary.dev/granary/internal/testkit/testsize"
)

// Each link must really be cut, independently of the others, or the partition tests prove nothing.
func TestCutLinksDropPacketsUntilRestored(t *testing.T) {
	testsize.Long(t)
	runInParallel(t)
	n := newNetwork(t, 3)
	for _, host := range []string{"n1", "n2"} {
		conn, err := listen(n, host)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = conn.Close() })
		go echo(conn)
	}
	carries := func(from, to string, want bool) {
		t.Helper()
		tries := 5
		if want { // wait longer, so that a late reply does not count as lost
			tries = 150
		}
		if got := udpReachable(n, from, to, tries); got != want {
			t.Errorf("%s hears from %s: %v, want %v", from, to, got, want)
		}
	}
	for _, refused := range []bool{false, true} {
		one := []link{{"n1", "n2"}}
		carries("n1", "n2", true)
		carries("n3", "n1", true)
		for _, twice := range []bool{false, true} { // two faults may share a link
			if err := n.cut(one, refused); err != nil {
				t.Fatal(twice, err)
			}
		}
		carries("n1", "n2", false) // the request is lost
		carries("n2", "n1", false) // the reply is lost
		carries("n3", "n1", true)
		carries("n3", "n2", true)
		if err := n.mend(one, refused); err != nil {
			t.Fatal(err)
		}
		carries("n1", "n2", false)
		if err := n.mend(one, refused); err != nil {
			t.Fatal(err)
		}
		carries("n1", "n2", true)
	}
}

func listen(n *network, host string) (conn net.PacketConn, err error) {
	err = n.within(host)(func() error {
		conn, err = net.ListenPacket("udp", n.address(host)+":7000")
		return err
	})
	return conn, err
}

func echo(conn net.PacketConn) {
	buf := make([]byte, 16)
	for {
		size, from, err := conn.ReadFrom(buf)
		if err != nil {
			return
		}
		_, _ = conn.WriteTo(buf[:size], from)
	}
}

// udpReachable reports whether a datagram from one host gets a reply from another. It tries several times,
// since the first may wait for address resolution.
func udpReachable(n *network, from, to string, tries int) bool {
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	conn, err := n.dialer(from)(ctx, "udp", n.address(to)+":7000")
	if err != nil {
		return false // the local route refuses
	}
	defer conn.Close()
	for try := range tries {
		_, _ = fmt.Fprint(conn, try)
		_ = conn.SetReadDeadline(time.Now().Add(200 * time.Millisecond))
		if _, err := conn.Read(make([]byte, 16)); err == nil {
			return true
		}
	}
	return false
}
