package cluster

import (
	"context"
	"slices"
	"time"

	"granary.dev/granary/cluster/gossip"
	"granary.dev/granary/cluster/protocol"
)

// A host that lacks its embedding model would search its knowledge bases by keyword only. While a member has the model,
// such a host stands by: it stays out of the view, and only routes calls. Placement remains a function of the view
// alone, so nodes of earlier releases need not know the rule.

const (
	// gossipWait is how long a starting host without its model waits to hear of the members. Those that have crashed
	// are never heard of.
	gossipWait = 2 * time.Second
	// gossipPoll is how often it looks meanwhile.
	gossipPoll = 25 * time.Millisecond
)

// StandsBy reports whether this host stays out of the view, because it lacks the embedding model that a member has.
func (n *Node) StandsBy() bool { return n.membership != nil && n.membership.standsBy.Load() }

// modelHolders reports whether the node lacks its model while a member that is not leaving has it, and whether any such
// member is healthy.
func (l *incarnation) modelHolders(view protocol.View) (exist, areHealthy bool) {
	if !l.s.cfg.LacksModel() {
		return false, false
	}

	for _, peer := range l.gossip.members() {
		id, err := protocol.ParseNodeID(peer.ID)
		if err != nil || !peer.Meta.HasModel || peer.State.Gone() {
			continue
		}
		if m, ok := view.Find(id); ok && (m.State == protocol.Live || m.State == protocol.Joining) {
			exist, areHealthy = true, areHealthy || peer.Meta.Healthy
		}
	}
	return exist, areHealthy
}

// mustStandBy decides whether a new incarnation waits before it joins.
func (l *incarnation) mustStandBy() bool {
	s := l.s
	if !s.cfg.LacksModel() || l.gossip.g == nil {
		return false
	}

	ctx, cancel := context.WithTimeout(s.ctx, s.cfg.Timing.CallTimeout)
	defer cancel()
	view, err := s.cfg.Store.View(ctx)
	if err != nil || !view.Gone(l.id) {
		return false // a successor of a member has partitions already, and yieldToModelHolders hands them off
	}

	for end := time.Now().Add(gossipWait); ; time.Sleep(gossipPoll) {
		hasHeardAll := l.hasHeardOfMembers(view)
		if exist, _ := l.modelHolders(view); exist {
			return true
		}
		if hasHeardAll || time.Now().After(end) || s.ctx.Err() != nil {
			return false
		}
	}
}

// hasHeardOfMembers reports whether gossip knows all active members with another name than this node's.
func (l *incarnation) hasHeardOfMembers(view protocol.View) bool {
	heard := l.gossip.members()
	return !slices.ContainsFunc(view.Members, func(m protocol.Member) bool {
		id := m.NodeID
		isMember := func(peer gossip.Member) bool { return peer.ID == id.String() }
		return m.State.Active() && m.Name != l.id.Name && !slices.ContainsFunc(heard, isMember)
	})
}

// standBy routes calls until the node has its model, or no member can serve with it. It returns false if the node is
// drained or stopped first.
func (l *incarnation) standBy() (mayJoin bool) {
	s := l.s
	s.log.Warn("this host lacks the embedding model that another host has; it takes no partitions until it has it")
	s.standsBy.Store(true)
	defer s.standsBy.Store(false)

	t := time.NewTicker(s.cfg.Timing.RenewEvery)
	defer t.Stop()

	// A holder that has lost the store is alive in gossip, and only a member can evict it. But during an outage of the
	// store all members are unhealthy, so that time does not count.
	excused := time.Now()
	for first := true; ; first = false {
		isStoreUp := s.refreshView(l.id, first)
		view := s.node.snapshot.Load().view
		l.gossip.announce(view.Version, false)

		exist, areHealthy := l.modelHolders(view)
		if areHealthy || !isStoreUp {
			excused = time.Now()
		}
		if !exist || time.Since(excused) > s.cfg.Settle {
			return true
		}

		select {
		case <-t.C:
		case <-s.poke:
		case <-l.gossip.changed():
		case <-s.drain:
			return false
		case <-s.ctx.Done():
			return false
		}
	}
}

// yieldToModelHolders makes a member without its model leave once another one has had it for a while. When a model hub
// comes back, all hosts get the model within that time, and the first is not handed all partitions.
func (l *incarnation) yieldToModelHolders() {
	if l.yields || l.m.Phase() != protocol.Inside {
		return
	}

	switch _, areHealthy := l.modelHolders(l.m.View()); {
	case !areHealthy:
		l.outdoneSince = time.Time{}
	case l.outdoneSince.IsZero():
		l.outdoneSince = time.Now()
	case time.Since(l.outdoneSince) >= l.s.cfg.Settle:
		l.s.log.Warn("handing off all partitions, because this host lacks the embedding model that another host has")
		l.yields = true
		l.startDrain()
	}
}
