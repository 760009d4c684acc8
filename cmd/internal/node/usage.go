package node

import (
	"context"

	"github.com/google/uuid"

	"granary.dev/granary/gateway/report"
)

// newUsage creates the usage report.
func (n *Node) newUsage(context.Context) error {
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
	return nil
}
