package node

import (
	"context"

	"granary.dev/granary/cmd/internal/readiness"
)

// awaitTakeover builds the readiness checks of the gateway, and waits until a copy of a database may be served.
func (n *Node) awaitTakeover(ctx context.Context) error {
	checks := &readiness.Checks{
		Audit:      n.audit,
		Store:      n.store,
		Logger:     n.log,
		Database:   n.database,
		Cluster:    n.cluster,
		Operations: n.clusterOps,
		Heartbeat:  &n.heartbeat,
		Pause:      &n.pause,
		Lease:      n.cfg.timing().TTL,
	}

	n.ready, n.writable = checks.Ready, checks.Writable
	return checks.AwaitTakeover(ctx)
}
