package readiness

import (
	"context"
	"log/slog"
	"time"

	"granary.dev/granary/cluster"
	"granary.dev/granary/gateway"
	"granary.dev/granary/storage/postgres"
)

const (
	// leaveTimeout is the longest wait for other nodes to take over the partitions.
	leaveTimeout = 40 * time.Second
	// drainTimeout is the longest wait for running calls, such as answers and uploads. With the other waits of a stop,
	// it fits into the 120 s that the chart gives a pod.
	drainTimeout = 30 * time.Second
)

// Departure is the first step of a node's shutdown, while everything behind the gateway still works.
type Departure struct {
	Probe    *Probe
	Gateway  *gateway.Gateway // nil: the node does not serve the API
	Cluster  *cluster.Node
	Database *postgres.Store // nil on a single node
	Logger   *slog.Logger
}

// Leave hands the node's partitions to the others, and keeps serving for at least linger, until load balancers have
// noticed. It then lets the running calls finish. A node that cannot leave, for example during a database outage, still
// stops: the others take over when its lease expires.
func (d Departure) Leave(ctx context.Context, linger time.Duration) {
	// Fail the readiness checks first, so that load balancers notice while the partitions move.
	d.Probe.stopping.Store(true)
	if d.Gateway == nil {
		linger = 0
	} else {
		d.Gateway.Quiesce()
	}
	lingered := time.After(linger)

	if d.Database != nil && d.Database.Replaced().Err() == nil {
		ctx, cancel := context.WithTimeout(ctx, leaveTimeout)
		defer cancel()

		if err := d.Cluster.Leave(ctx); err != nil {
			d.Logger.Warn("shutting down without leaving the cluster", "error", err)
		}
	}

	<-lingered

	// Without stop_wait, or after ^C, somebody waits for the exit.
	if linger > 0 {
		ctx, cancel := context.WithTimeout(ctx, drainTimeout)
		defer cancel()

		d.Gateway.Drain(ctx)
	}
}
