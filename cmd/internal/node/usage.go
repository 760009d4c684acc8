package node

import (
	"context"

	"github.com/google/uuid"

	"granary.dev/granary/cmd/internal/clusterops"
	"granary.dev/granary/gateway/report"
)

// newUsage creates the usage report.
func (n *Node) newUsage(context.Context) error {
	// The recorder starts before the grains and the gateway, so it stops after them, and sends their last work.
	n.spawn("billing", func(ctx context.Context) { n.billing.Run(ctx, n.store) })

	cfg := report.Config{Store: n.store, Life: n.cfg.Node + "#" + uuid.NewString(), Logger: n.log}
	if n.audit != nil {
		cfg.Serves = func() bool { return n.audit.Ready() == nil }
	}
	n.usage = report.New(cfg)
	return n.metrics.Usage(n.usage.Recent)
}

// startUsage starts to sample availability, once the node serves.
func (n *Node) startUsage(context.Context) error {
	n.spawn("usage", n.usage.Run)

	if n.cfg.hasRole(clusterops.RoleHost) {
		n.spawn("storage backfill", n.grains.BackfillStorage)
	}
	return nil
}
