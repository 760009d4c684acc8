package cluster

import "time"

// Right is this node's claim to acquire a grain; see [protocol.Acquire].
type Right struct {
	Node      string    // id of this incarnation; in single-node mode, the node's name
	View      int64     // version of the view that places the grain here; 0 in single-node mode
	Since     int64     // the first of the views up to View that all place it here, as this node has seen them
	SinceTime time.Time // when that was committed, by the store's clock
}

// Right returns this node's claim to a grain. It reports false if the view places the grain elsewhere, or the node is
// handing off everything.
func (n *Node) Right(id Identity) (Right, bool) {
	s := n.snapshot.Load()
	if s.singleNode {
		return Right{Node: s.id}, true
	}
	if !s.local(id.Hash(), id.Tenant) {
		return Right{}, false
	}
	t := s.tenures.Of(id)
	return Right{Node: s.id, View: s.view.Version, Since: t.Version, SinceTime: t.CommittedAt}, true
}

// Lease returns the term of this node's lease, and whether the lease is valid now. See [protocol.Prove] and
// [protocol.MayRead].
func (n *Node) Lease() (term uint64, ok bool) {
	if n.membership == nil {
		return 0, true
	}
	l := n.membership.lease.Load()
	// Terms are numbered per incarnation, and must not repeat across incarnations.
	return uint64(
			n.membership.evictions.Load(),
		)<<32 | l.Term, l.Valid(
			n.membership.cfg.Clock(),
			n.membership.cfg.Timing,
		)
}

// RefreshView tells the node that the store holds a view it does not know.
func (n *Node) RefreshView() {
	if n.membership != nil {
		n.membership.observeVersion(n.snapshot.Load().view.Version + 1)
	}
}
