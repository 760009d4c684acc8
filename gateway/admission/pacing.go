package admission

import (
	"context"
	"strings"
	"time"

	"granary.dev/granary/gateway/rpc"
)

const (
	// pacedBytes of a body take about pacedTime to receive and buffer. A smaller body never waits for the CPU.
	pacedBytes = 256 << 10
	pacedTime  = time.Millisecond
)

// pace makes reading a large body background work. It holds no core, because the next bytes may be slow to arrive.
func (b *body) pace() {
	if b.received-b.paced < pacedBytes || b.account == "" {
		return
	}
	b.paced = b.received

	b.controller.gate.Spend(b.ctx, b.tenant(), pacedTime)

	if !b.network.hasEnded() {
		rpc.ConnectionOf(b.ctx).Reading() // the wait was not the client's delay
	}
}

// PaceDecoding waits until a message of a request may be decoded, which is background work if it is large.
func PaceDecoding(ctx context.Context, bytes int) (done func()) {
	b, ok := ctx.Value(bodyKey{}).(*body)
	if !ok || bytes <= pacedBytes || b.account == "" {
		return func() {}
	}
	return b.controller.gate.Hold(b.ctx, b.tenant())
}

// tenant returns the tenant of an account, which may be that of its end users.
func (b *body) tenant() string {
	tenant, _, _ := strings.Cut(b.account, "/")
	return tenant
}
