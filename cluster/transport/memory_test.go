package transport_test

import (
	"context"
	"testing"

	"granary.dev/granary/cluster/transport"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
)

func TestLargeCallsOfAllPeersShareOneBudget_B6(t *testing.T) {
	const large = 200 << 10

	held := make(chan func(), 1)
	n := serve(t, transport.ServerConfig{Memory: 1 << 20, Handler: &handler{
		call: func(_ context.Context, call *nodev1.Call, reply func(*nodev1.Reply)) {
			if len(call.GetRequest()) > large {
				held <- func() { reply(answer(call)) }
				return
			}
			reply(answer(call))
		},
	}})
	expect := func(tenant string, size int, want nodev1.Outcome) {
		call := request(string(make([]byte, size)))
		call.Tenant = tenant
		if got := outcome(t, dial(t, transport.Config{}), n.addr, call); got != want {
			t.Errorf("%d bytes of %s: %s, want %s", size, tenant, got, want)
		}
	}

	ended := make(chan struct{})
	go func() {
		defer close(ended)
		expect("noisy", large+1, nodev1.Outcome_OUTCOME_REPLY)
	}()
	finish := wait(t, held, "the first call")

	expect("noisy", large, nodev1.Outcome_OUTCOME_BUSY)
	expect("noisy", 100, nodev1.Outcome_OUTCOME_REPLY)
	expect("quiet", large, nodev1.Outcome_OUTCOME_REPLY)

	finish()
	<-ended
	expect("noisy", large, nodev1.Outcome_OUTCOME_REPLY)
}
