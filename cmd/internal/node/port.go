package node

import (
	"context"

	"granary.dev/granary/cmd/internal/ports"
)

// tryPorts opens and closes the ports between nodes. They are bound much later, and a conflict should be found
// before anything is written.
func (n *Node) tryPorts(ctx context.Context) error {
	if !n.cfg.isCluster() {
		return nil
	}
	return ports.Try(ctx, n.cfg.Cluster.Actors, n.cfg.Cluster.Gossip)
}

// addressByFlag returns the listen addresses by the flags of "granary serve" that set them.
func (c *Completed) addressByFlag() map[string]string {
	return map[string]string{
		"--listen":  c.Listen,
		"--metrics": c.Metrics.Listen,
		"--actors":  c.Cluster.Actors,
		"--gossip":  c.Cluster.Gossip,
	}
}
