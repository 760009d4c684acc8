package node

import (
	"context"
	"errors"
	"time"

	"granary.dev/granary/cluster/transport"
	"granary.dev/granary/cmd/internal/readiness"
)

// ErrInterrupted is the cause of a cancelled context after ^C. Somebody is waiting, so the node skips
// stop_wait.
var ErrInterrupted = errors.New("interrupted")

const (
	defaultStopWait = 5 * time.Second
	maxStopWait     = time.Hour
)

// stopWait returns how long load balancers may keep sending requests to a stopping node. A loopback address
// has no load balancer.
func (c *Completed) stopWait() time.Duration {
	switch {
	case c.StopWait != nil:
		return *c.StopWait
	case transport.IsLoopback(c.Listen):
		return 0
	}
	return defaultStopWait
}

// registerLeave makes leaving the cluster the first step of Stop, so that the node hands off its partitions
// while everything behind the gateway still works.
func (n *Node) registerLeave(context.Context) error {
	departure := readiness.Departure{
		Probe:    &n.probe,
		Gateway:  n.gateway,
		Cluster:  n.cluster,
		Database: n.database,
		Logger:   n.log,
	}

	n.push("membership", func(ctx context.Context) error {
		departure.Leave(ctx, n.linger)
		return nil
	})
	return nil
}
