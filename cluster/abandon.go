package cluster

// Successor is what a node passes to the one that replaces it in the same process.
type Successor struct {
	// Boot is for [Shared].Boot. It is empty if the node was not a member.
	Boot string
	// Drained reports that the node was asked to hand off its partitions, so the next must not take any.
	Drained bool
	// Seeds are the gossip addresses of the other nodes.
	Seeds []string
}

// Abandon prepares a Stop after which another node takes this one's place in the view, because the
// store was replaced. The others are not told that the node leaves.
func (n *Node) Abandon() Successor {
	s := n.membership
	s.abandoned.Store(true)
	var next Successor
	select {
	case <-s.drain:
		next.Drained = true
	default:
		if l := s.incarnation.Load(); l != nil {
			next.Boot = l.id.Boot
		}
	}
	for _, m := range s.gossip.Load().members() {
		if !m.State.Gone() {
			next.Seeds = append(next.Seeds, m.Addr)
		}
	}
	return next
}
