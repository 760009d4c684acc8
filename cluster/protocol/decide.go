package protocol

import (
	"slices"
	"time"
)

// decide proposes at most one view change. Only a node with a valid lease proposes, because it has just read the
// store's view.
func (n *Node) decide(now time.Duration, out *outputs) {
	if n.swapping.open() || n.stale || !n.lease.Valid(now, n.cfg.Timing) {
		return
	}
	if n.evictExpired(now, out) {
		return
	}
	switch n.phase {
	case Outside:
		n.join(now, out)
	case Inside:
		if n.drain(now, out) || n.advance(now, out) {
			return
		}
		n.relocate(now, out)
	case Parting:
		if n.stopped && n.pending == 0 || now-n.partedAt >= n.cfg.Timing.DrainTimeout {
			n.swap(now, out, propose(n.view.Leave(n.cfg.Self)))
		}
	}
}

// proposal is a changed view, or the reason why there is none.
type proposal struct {
	view View
	err  error
}

func propose(v View, err error) proposal { return proposal{v, err} }

func (n *Node) swap(now time.Duration, out *outputs, p proposal) bool {
	if p.err != nil {
		return false
	}
	n.relocating = false
	n.calls++
	n.swapping = call{id: n.calls, sent: now}
	out.add(SwapView{Call: n.calls, Next: p.view})
	return true
}

// evictExpired evicts members whose leases have expired. A node whose own renewals failed recently must not: the store
// may have been unavailable to all, and the others need a chance to renew.
func (n *Node) evictExpired(now time.Duration, out *outputs) bool {
	gone := n.survey.Expired
	if at := slices.Index(gone, n.cfg.Self); at >= 0 {
		gone = slices.Delete(slices.Clone(gone), at, at+1)
	}
	if len(gone) == 0 {
		n.done(needEvict)
		return false
	}
	if now-n.lease.Steady < n.cfg.Timing.TTL || !n.myTurn(now, needEvict) {
		return false
	}
	return n.swap(now, out, propose(n.view.MarkDead(gone)))
}

// join first probes all members with valid leases in both directions. A member that others cannot reach would own
// unreachable grains.
func (n *Node) join(now time.Duration, out *outputs) {
	if n.draining {
		n.end(nil, out) // it owns nothing yet
		return
	}
	if now < n.retryAt {
		return
	}
	next, err := n.view.Join(Member{NodeID: n.cfg.Self, Addr: n.cfg.Addr, Zone: n.cfg.Zone}, n.cfg.Fingerprint)
	if err != nil {
		n.refuse(now, out, err)
		return
	}
	peers := n.peers()
	if !n.probing {
		n.probing, n.answers = true, nil
		if len(peers) > 0 {
			n.askedAt = now
			out.add(Probe{Peers: peers})
			return
		}
	}
	for _, p := range peers {
		switch a, ok := n.answer(p); {
		case ok && a.Out && a.In:
		case ok || now-n.askedAt >= n.cfg.Timing.CallTimeout:
			n.refuse(now, out, ErrUnreachable)
			return
		default:
			return // not answered yet
		}
	}
	n.probing = false
	n.swap(now, out, proposal{view: next})
}

func (n *Node) refuse(now time.Duration, out *outputs, why error) {
	n.probing = false
	n.retryAt = now + n.cfg.Timing.RenewEvery
	out.add(JoinRefused{Why: why})
}

// peers returns the active members with valid leases.
func (n *Node) peers() []NodeID {
	var ids []NodeID
	for i := range n.view.Members {
		if m := &n.view.Members[i]; m.State.Active() && !slices.Contains(n.survey.Expired, m.NodeID) {
			ids = append(ids, m.NodeID)
		}
	}
	return ids
}

func (n *Node) probed(in Probed) {
	if n.probing {
		n.answers = append(slices.Clone(n.answers), in)
	}
}

func (n *Node) answer(peer NodeID) (Probed, bool) {
	for _, a := range n.answers {
		if a.Peer == peer {
			return a, true
		}
	}
	return Probed{}, false
}

// drain advances this node's graceful leave. It reports whether it proposed or announced something.
func (n *Node) drain(now time.Duration, out *outputs) bool {
	m, ok := n.view.Find(n.cfg.Self)
	if !n.draining || !ok {
		return false
	}
	switch m.State {
	case Live:
		if n.isSoleMember() { // there is no member to hand off to
			n.phase, n.partedAt = Parting, now
			out.add(Leaving{})
			return true
		}
		return n.swap(now, out, propose(n.view.Drain(n.cfg.Self)))
	case Draining:
		if n.view.Round < Rounds || n.pending > 0 && now-n.partedAt < n.cfg.Timing.DrainTimeout {
			return false
		}
		n.phase, n.partedAt = Parting, now
		out.add(Leaving{})
		return true
	}
	return false
}

// isSoleMember reports whether this node is the only active member.
func (n *Node) isSoleMember() bool {
	for i := range n.view.Members {
		if m := &n.view.Members[i]; m.State.Active() && m.NodeID != n.cfg.Self {
			return false
		}
	}
	return true
}

// advance starts the next round when the last has settled or timed out. A node that waits for a grain of that round may
// acquire it one TTL after the view, and must be able to do so before the next view restarts the wait.
func (n *Node) advance(now time.Duration, out *outputs) bool {
	ttl := n.cfg.Timing.TTL
	over := n.survey.Settled || n.survey.Age+now-n.surveyed >= ttl+ttl/2
	next, err := n.view.Advance()
	if err != nil || !over {
		n.done(needAdvance)
		return false
	}
	return n.myTurn(now, needAdvance) && n.swap(now, out, proposal{view: next})
}

// relocate proposes the oldest requested relocation. It completes with the first view that contains it, so that two
// nodes with conflicting requests do not loop.
func (n *Node) relocate(now time.Duration, out *outputs) {
	if len(n.relocations) == 0 {
		return
	}
	w := n.relocations[0]
	next, err := n.view.Place(Override(w))
	if err == nil {
		n.relocating = n.swap(now, out, proposal{view: next})
		return
	}
	n.relocations = n.relocations[1:]
	out.add(RelocateRefused{Relocate: w, Why: err}) // also if unchanged: nothing else notifies the waiter
}

// myTurn staggers work that all members see at the same time. The first unsuspected member by name does it immediately,
// the next one half a renewal later if it is still needed, and so on. Compare-and-swap ensures safety; this only avoids
// contention.
func (n *Node) myTurn(now time.Duration, what need) bool {
	if !n.needed[what] {
		n.needed[what], n.since[what] = true, now
	}
	rank := 0
	for _, p := range n.peers() {
		if p == n.cfg.Self {
			break
		}
		if _, suspect := slices.BinarySearch(n.suspects, p.Name); !suspect {
			rank++
		}
	}
	return now-n.since[what] >= min(time.Duration(rank)*n.cfg.Timing.RenewEvery/2, n.cfg.Timing.TTL)
}

func (n *Node) done(what need) { n.needed[what] = false }
