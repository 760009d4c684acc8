package node

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"granary.dev/granary/cluster"
	"granary.dev/granary/cluster/protocol"
	"granary.dev/granary/cluster/transport"
)

// ErrInterrupted as the cause of a context's end says that somebody pressed ^C and waits.
var ErrInterrupted = errors.New("interrupted")

const (
	defaultStopWait = 5 * time.Second
	maxStopWait    = time.Hour
)

// stopWait is for how long balancers may go on sending requests to a node that stops. In front
// of a loopback address there are none that have to notice.
func (c *Completed) stopWait() time.Duration {
	switch {
	case c.StopWait != nil:
		return *c.StopWait
	case transport.IsLoopback(c.Listen):
		return 0
	}
	return defaultStopWait
}

// registerLeave sees to it that leaving is the first thing when the node stops: clients are told to
// go elsewhere, and the node's share is given away while everything behind the gateway still
// works.
func (n *Node) registerLeave(context.Context) error {
	n.push("membership", n.leave)
	return nil
}

// leave gives the node's share to the others, and goes on serving until balancers have noticed.
// A node that cannot leave (the store is away, say) stops all the same: its share is given up
// for it.
func (n *Node) leave(ctx context.Context) error {
	n.probes.stopping.Store(true)
	if n.gateway == nil {
		n.linger = 0
	} else {
		n.gateway.Quiesce()
	}
	enough := time.After(n.linger)
	if n.cfg.isCluster() && n.database.Replaced().Err() == nil {
		ctx, cancel := context.WithTimeout(ctx, leaveTimeout)
		defer cancel()
		if err := n.cluster.Leave(ctx); err != nil {
			n.log.Warn("shutting down without leaving the cluster", "error", err)
		}
	}
	<-enough
	return nil
}

// probes tell, at the port of the metrics, whether the node has its place. It is there before
// the node is, and after.
type probes struct {
	cluster  atomic.Pointer[cluster.Node] // nil until it has started
	stopping atomic.Bool
}

// ready is nil when another node may be stopped: this one has its share, and none changes hands.
// Its errors are for anybody.
func (p *probes) ready() error {
	c := p.cluster.Load()
	switch {
	case p.stopping.Load():
		return errors.New("the node is shutting down")
	case c == nil:
		return errors.New("the node is starting")
	}
	v := c.View()
	if me, member := v.Find(c.Self()); member && me.State != protocol.Live || v.Moving() {
		return errors.New("partitions are rebalancing")
	}
	if _, ok := c.Lease(); !ok {
		return errors.New("the node's lease has expired")
	}
	return nil
}
