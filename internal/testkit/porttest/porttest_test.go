package porttest

import (
	"context"
	"net"
	"os/exec"
	"sync"
	"testing"
)

func TestAReservedPortIsNotGivenAgainUntilItIsReleased(t *testing.T) {
	r, err := Reserve(t.Context(), 3)
	if err != nil {
		t.Fatal(err)
	}
	defer r.Release()
	for port := r.Port; port < r.Port+3; port++ {
		other := &Reservation{Port: port}
		if other.acquire(t.Context(), 1) {
			t.Errorf("port %d was reserved twice", port)
		}
		other.Release()
	}
}

func TestAPortCanBeBoundAtOnceWhileChildrenAreForked(t *testing.T) {
	ctx, stop := context.WithCancel(t.Context())
	var forks sync.WaitGroup
	defer forks.Wait()
	defer stop()
	for range 2 {
		forks.Go(func() {
			for ctx.Err() == nil {
				_ = exec.CommandContext(ctx, "true").Run()
			}
		})
	}
	for range 500 {
		l, err := net.Listen("tcp", Addr(t))
		if err != nil {
			t.Fatal(err)
		}
		_ = l.Close()
	}
}
