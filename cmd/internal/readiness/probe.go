// Package readiness decides what a node tells load balancers and orchestrators, and when it opens and closes its API.
//
// [Checks] say whether it can serve, on the API's port. A [Probe] says whether a rolling restart may go on, on the
// metrics port. Their errors are safe to publish, unless they say otherwise.
package readiness

import (
	"errors"
	"sync/atomic"

	"granary.dev/granary/cluster"
	"granary.dev/granary/cluster/protocol"
)

// Probe is served before the node has started, and while it stops. The zero value is that of a node that is starting.
type Probe struct {
	cluster  atomic.Pointer[cluster.Node] // nil until it has started
	isHost   atomic.Bool
	stopping atomic.Bool

	checkModel func() error // set before cluster
}

// Join records that the node has started its part of the cluster. checkModel fails while it waits for its model.
func (p *Probe) Join(c *cluster.Node, isHost bool, checkModel func() error) {
	p.checkModel = checkModel
	p.isHost.Store(isHost)
	p.cluster.Store(c)
}

// HasJoined reports whether Join was called.
func (p *Probe) HasJoined() bool { return p.cluster.Load() != nil }

// Ready returns nil when a rolling restart may stop the next node: this one has its model and owns its partitions,
// and none is moving.
func (p *Probe) Ready() error {
	c := p.cluster.Load()
	switch {
	case p.stopping.Load():
		return errors.New("the node is shutting down")
	case c == nil:
		return errors.New("the node is starting")
	}

	if err := p.checkModel(); err != nil {
		return err
	}
	if !p.isHost.Load() || c.StandsBy() {
		return nil // it has neither partitions nor a lease
	}

	view := c.View()
	self, isMember := view.Find(c.Self())
	joiningOrLeaving := isMember && self.State != protocol.Live
	if joiningOrLeaving || view.Moving() {
		return errors.New("partitions are rebalancing")
	}

	if _, ok := c.Lease(); !ok {
		return errors.New("the node's lease has expired")
	}
	return nil
}
