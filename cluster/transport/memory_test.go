package transport_test

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"granary.dev/granary/cluster/transport"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
)

func TestLargeCallsOfAllPeersQueueForOneBudget_B6(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const large = 200 << 10

		held := make(chan func(), 1)
		n := serveOn(t, network.Addr(), transport.ServerConfig{Memory: 1 << 20, Handler: &handler{
			call: func(_ context.Context, call *nodev1.Call, reply func(*nodev1.Reply)) {
				if len(call.GetRequest()) > large {
					held <- func() { reply(answer(call)) }
					return
				}
				reply(answer(call))
			},
		}})
		first, second := dial(t, transport.Config{}), dial(t, transport.Config{})
		expect := func(ctx context.Context, c *transport.Client, tenant string, size int, want nodev1.Outcome) {
			call := request(string(make([]byte, size)))
			call.Tenant = tenant
			if got, err := c.Call(ctx, n.addr, call); got.GetOutcome() != want {
				t.Errorf("%d bytes of %s: %s, %v, want %s", size, tenant, got.GetOutcome(), err, want)
			}
		}

		var calls sync.WaitGroup
		ctx := t.Context()
		calls.Go(func() { expect(ctx, first, "noisy", large+1, nodev1.Outcome_OUTCOME_REPLY) })
		finish := wait(t, held, "the first call")

		// A call that has waited too long is refused before its deadline.
		hurried, stop := context.WithTimeout(ctx, time.Second)
		defer stop()
		expect(hurried, second, "noisy", large, nodev1.Outcome_OUTCOME_BUSY)

		abandoned, abandon := context.WithCancel(ctx)
		calls.Go(func() { expect(abandoned, second, "noisy", large, nodev1.Outcome_OUTCOME_UNSPECIFIED) })
		for range 3 {
			synctest.Wait()
			calls.Go(func() { expect(ctx, second, "noisy", large, nodev1.Outcome_OUTCOME_REPLY) })
		}
		abandon()
		synctest.Wait()

		began := time.Now()
		expect(ctx, second, "noisy", 100, nodev1.Outcome_OUTCOME_REPLY)
		expect(ctx, second, "quiet", large, nodev1.Outcome_OUTCOME_REPLY)
		finish()
		calls.Wait()
		if idle := time.Since(began); idle > 0 {
			t.Errorf("the link or the memory was blocked for %v", idle)
		}
	})
}
