package cluster

import (
	"granary.dev/granary/cluster/protocol"
	"granary.dev/granary/cluster/transport"
)

// Unreach records a failure to reach another node.
func (n *Node) Unreach(id protocol.NodeID) { n.membership.dim.record(id, transport.ErrNotSent) }

// Relayed counts the calls that the node has relayed between other nodes.
func (n *Node) Relayed() int64 { return n.membership.relayed.Load() }
