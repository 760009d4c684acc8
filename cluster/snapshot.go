package cluster

import (
	"granary.dev/granary/cluster/protocol"
)

// snapshot is this node's view of the membership at one moment. It is immutable and replaced as a whole, so a call
// sees one view from start to end.
type snapshot struct {
	singleNode bool // everything is placed here

	view    protocol.View
	place   *protocol.Placement
	tenures *protocol.Tenures
	self    protocol.NodeID
	id      string // of self, as in owner rows
	serving bool   // a member that accepts calls for its grains

	replaced chan struct{} // closed when a newer snapshot is published
}

// singleNodeSnapshot returns the snapshot of a node that is not part of a cluster.
func singleNodeSnapshot(name string) *snapshot {
	return &snapshot{
		singleNode: true,
		self:       protocol.NodeID{Name: name},
		id:         name,
		serving:    true,
		replaced:   make(chan struct{}),
	}
}

// owner returns the node that owns a grain, or false if the view has no member.
func (s *snapshot) owner(hash uint64, tenant string) (protocol.NodeID, bool) {
	if s.singleNode {
		return s.self, true
	}
	return s.place.At(hash, tenant)
}

// local reports whether a grain may be activated on this node.
func (s *snapshot) local(hash uint64, tenant string) bool {
	if s.singleNode {
		return true
	}
	if !s.serving {
		return false
	}
	o, ok := s.place.At(hash, tenant)
	return ok && o == s.self
}

// addr returns a member's address for calls.
func (s *snapshot) addr(id protocol.NodeID) string {
	m, _ := s.view.Find(id)
	return m.Addr
}
