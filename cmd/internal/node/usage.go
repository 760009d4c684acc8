package node

import (
	"context"

	"github.com/google/uuid"

	"granary.dev/granary/cmd/internal/clusterops"
	"granary.dev/granary/gateway/report"
)

// newBilling creates the recorder of what tenants consume. The LLMs need it before the store is open.
func (n *Node) newBilling(context.Context) error {
	n.billing = report.NewRecorder(n.cfg.Node+"#"+uuid.NewString(), n.log)
	return nil
}

// newUsage creates the usage report.
func (n *Node) newUsage(context.Context) error {
	// The recorder starts before the grains and the gateway, so it stops after them, and sends their last work.
	n.spawn("billing", func(ctx context.Context) { n.billing.Run(ctx, n.store) })

	cfg := report.Config{Store: n.store, Life: n.cfg.Node + "#" + uuid.NewString(), Logger: n.log}
	if n.audit != nil {
		cfg.Serves = func() bool { return n.serving.Load() && n.audit.Ready() == nil }
	}
	n.usage = report.New(cfg)
	return n.metrics.Usage(n.usage.Recent)
}

// startUsage starts to sample availability, once the node serves.
func (n *Node) startUsage(context.Context) error {
	n.serving.Store(n.gateway != nil)
	n.spawn("usage", func(ctx context.Context) {
		n.usage.Run(ctx)
		n.serving.Store(false)
	})

	if n.cfg.hasRole(clusterops.RoleHost) {
		n.spawn("storage backfill", n.grains.BackfillStorage)
	}
	return nil
}
