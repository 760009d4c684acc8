package cluster

import (
	"time"

	"granary.dev/granary/cluster/gossip"
	"granary.dev/granary/cluster/protocol"
)

// ActivationInfo describes one grain that is active on this node.
type ActivationInfo struct {
	Identity Identity
	Since    time.Time     // activation time, to within Config.SweepInterval
	Idle     time.Duration // time since the last message, to within Config.SweepInterval
	Queued   int           // calls that wait in its mailbox
	Pending  int           // calls that it received and will answer later
	Served   uint32        // calls delivered since activation
	Stopping bool          // it accepts no more calls; queued ones wait for the next activation
	Moving   bool          // it is being handed off to another node
	Vacant   bool          // its subject does not exist, such as a deleted knowledge base
	Slow     bool          // it is slow to load, so its next owner preloads it
}

// Activations lists the grains active on this node, unordered. The result is a copy: a million take about 150 MB.
func (n *Node) Activations() []ActivationInfo {
	out := make([]ActivationInfo, 0, max(0, n.alive.Load()))
	n.eachActivation(func(i ActivationInfo) { out = append(out, i) })
	return out
}

func (n *Node) eachActivation(f func(ActivationInfo)) {
	now := n.clock.Load()
	n.registry.eachGrain(func(a *activation) {
		a.mu.Lock()
		i := ActivationInfo{
			Identity: a.id,
			Since:    n.epoch.Add(time.Duration(a.since)),
			Idle:     max(0, time.Duration(now-a.lastUsed)),
			Queued:   a.box.calls.len(),
			Pending:  int(a.nparked),
			Served:   a.served,
			Stopping: a.box.stopping,
			Moving:   a.moving,
			Vacant:   a.vacant.Load(),
			Slow:     a.slow.Load(),
		}
		gone := a.stopped
		a.mu.Unlock()
		if !gone {
			f(i)
		}
	})
}

// PlacementInfo says where a grain is placed.
type PlacementInfo struct {
	Partition  int
	Owner      string          // name of the node that owns the grain, "" if the view has no member
	Node       protocol.NodeID // its incarnation
	Override   bool            // it or its tenant was relocated there
	TableOwner string          // the owner according to the partition table
	Tenure     protocol.Tenure // since when, as this node has seen it; zero on a routing-only node
	View       int64           // version of the view that says so
	Local      bool            // this node is the owner
	Active     bool            // it is active on this node
}

// Placement returns where the grain of id is placed in this node's view. The error wraps [protocol.ErrInvalidIdentity].
func (n *Node) Placement(id Identity) (PlacementInfo, error) {
	if err := id.Validate(); err != nil {
		return PlacementInfo{}, err
	}
	hash := id.Hash()
	s := n.snapshot.Load()
	owner, _ := s.owner(hash, id.Tenant)
	out := PlacementInfo{
		Owner:  owner.Name,
		Node:   owner,
		View:   s.view.Version,
		Local:  s.local(hash, id.Tenant),
		Active: n.registry.find(&id, hash) != nil,
	}
	if s.singleNode {
		out.Partition, out.TableOwner = n.cfg.table.Partition(hash), owner.Name
		return out, nil
	}
	if home, ok := s.place.Home(hash); ok {
		out.TableOwner = home.Name
	}
	out.Partition = s.place.Partition(hash)
	out.Override = s.place.Overridden(id)
	if s.tenures != nil {
		out.Tenure = s.tenures.Of(id)
	}
	return out, nil
}

// Partitions returns the number of partitions.
func (n *Node) Partitions() int {
	if n.membership == nil {
		return n.cfg.table.Partitions()
	}
	return n.membership.cfg.Table.Partitions
}

// Self returns the id of the node's current incarnation.
func (n *Node) Self() protocol.NodeID {
	if n.membership != nil {
		if l := n.membership.incarnation.Load(); l != nil {
			return l.id
		}
	}
	return n.snapshot.Load().self
}

// View returns the view that this node acts on. It is zero in single-node mode.
func (n *Node) View() protocol.View { return n.snapshot.Load().view }

// Shares counts the partitions of each node incarnation, ignoring overrides.
func (n *Node) Shares() map[protocol.NodeID]int {
	s := n.snapshot.Load()
	if s.singleNode {
		return map[protocol.NodeID]int{s.self: n.cfg.table.Partitions()}
	}
	return s.place.Shares()
}

// Gossip returns gossip's member list, including this node.
func (n *Node) Gossip() []gossip.Member {
	if n.membership == nil {
		return nil
	}
	return n.membership.gossip.Load().members()
}

// Stats holds a node's counters since its start, and its current state.
type Stats struct {
	Activations int64 // grains in memory
	// The remaining fields are zero in single-node mode.
	LeaseValid bool
	Lapses     int64   // times the lease expired before it was renewed
	Evictions  int64   // times the node was evicted and rejoined
	Handovers  int64   // grains being handed off now
	View       int64   // version of the view it acts on
	Load       float64 // CPU utilization, 0 to 1, averaged over some seconds
}

// Stats reads the counters.
func (n *Node) Stats() Stats {
	out := Stats{Activations: n.alive.Load()}
	s := n.membership
	if s == nil {
		return out
	}
	out.LeaseValid = s.lease.Load().Valid(s.cfg.Clock(), s.cfg.Timing)
	out.Lapses, out.Evictions, out.Handovers = s.lapses.Load(), s.evictions.Load(), s.pending.Load()
	out.View, out.Load = n.snapshot.Load().view.Version, s.load()
	return out
}
