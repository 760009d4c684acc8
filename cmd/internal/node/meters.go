package node

import (
	"context"

	"granary.dev/granary/actors/ratelimit"
	"granary.dev/granary/gateway/caller"
	"granary.dev/granary/internal/domain/tenant"
)

// meterAdapter lets the gateway use the node's rate limit leases.
type meterAdapter struct{ holder *ratelimit.Holder }

// Account implements caller.Meters.
func (m meterAdapter) Account(tenant string, k tenant.Meter) caller.Account {
	return m.holder.Account(tenant, k)
}

// startMeters renews this node's leases on the tenants' rate limits. When the node stops, it returns the
// unused tokens while the grains still answer.
func (n *Node) startMeters() {
	// Parts stop in reverse order, so the renewals have ended when the tokens are returned.
	n.push("rate limit leases", func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, metersStopTimeout)
		defer cancel()

		n.meters.Close(ctx)
		return nil
	})
	n.spawn("meters", n.meters.Run)
}
