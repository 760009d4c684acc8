package cluster

import (
	"context"
	"errors"
	"math/rand/v2"
	"sync"
	"time"

	"granary.dev/granary/cluster/gossip"
	"granary.dev/granary/cluster/protocol"
	"granary.dev/granary/cluster/transport"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
)

// directRetryInterval is how long calls are relayed before a direct connection is tried again.
const directRetryInterval = 2 * time.Second

// dialFailures tracks the members that recently could not be reached directly.
type dialFailures struct {
	mu    sync.RWMutex
	since map[protocol.NodeID]time.Time // when it failed last
}

// record records the outcome of a direct call.
func (u *dialFailures) record(id protocol.NodeID, err error) {
	failed := errors.Is(err, transport.ErrNotSent)
	if !failed && !u.contains(id) {
		return
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	switch {
	case !failed:
		delete(u.since, id)
	case u.since == nil:
		u.since = map[protocol.NodeID]time.Time{id: time.Now()}
	case time.Since(u.since[id]) > directRetryInterval:
		u.since[id] = time.Now()
	}
}

func (u *dialFailures) contains(id protocol.NodeID) bool {
	u.mu.RLock()
	defer u.mu.RUnlock()
	_, ok := u.since[id]
	return ok
}

// isRecent reports whether a direct call failed within directRetryInterval.
func (u *dialFailures) isRecent(id protocol.NodeID) bool {
	u.mu.RLock()
	defer u.mu.RUnlock()
	at, ok := u.since[id]
	return ok && time.Since(at) < directRetryInterval
}

// retainMembers forgets members that are gone.
func (u *dialFailures) retainMembers(v protocol.View) {
	u.mu.Lock()
	defer u.mu.Unlock()
	for id := range u.since {
		if v.Gone(id) {
			delete(u.since, id)
		}
	}
}

// routeTo returns the owner's address, or that of a member that relays the call. It relays if the owner is unreachable
// from here but alive according to gossip, which means that only the link between the two nodes is down.
func (s *membership) routeTo(now *snapshot, owner protocol.NodeID) (addr string, relay bool) {
	direct := now.addr(owner)
	if !s.dim.isRecent(owner) || !s.aliveByGossip(owner) {
		return direct, false
	}
	var others []string
	for i := range now.view.Members {
		m := &now.view.Members[i]
		if m.State.Active() && m.NodeID != owner && m.NodeID != now.self && !s.dim.isRecent(m.NodeID) {
			others = append(others, m.Addr)
		}
	}
	if len(others) == 0 {
		return direct, false
	}
	return others[rand.IntN(len(others))], true
}

func (s *membership) aliveByGossip(id protocol.NodeID) bool {
	for _, m := range s.gossip.Load().members() {
		if m.ID == id.String() {
			return m.State == gossip.Alive
		}
	}
	return false
}

// relay forwards another node's call to its owner. A call is relayed at most once.
func (s *membership) relay(ctx context.Context, c *nodev1.Call, hash uint64, reply func(*nodev1.Reply)) {
	now := s.node.snapshot.Load()
	owner, ok := now.owner(hash, c.GetTenant())
	if !ok || owner == now.self {
		reply(&nodev1.Reply{Outcome: nodev1.Outcome_OUTCOME_MOVED})
		return
	}
	s.relayed.Add(1)
	r, err := s.client.Call(ctx, now.addr(owner), &nodev1.Call{
		Kind:    c.GetKind(),
		Tenant:  c.GetTenant(),
		Grain:   c.GetGrain(),
		Request: c.GetRequest(),
		View:    now.view.Version,
		Trace:   c.GetTrace(),
	})
	switch {
	case err == nil:
		reply(&nodev1.Reply{
			Outcome:          r.GetOutcome(),
			Reply:            r.GetReply(),
			Error:            r.GetError(),
			NotApplied:       r.GetNotApplied(),
			RetryAfterMicros: r.GetRetryAfterMicros(),
		})
	case errors.Is(err, transport.ErrNotSent):
		reply(&nodev1.Reply{Outcome: nodev1.Outcome_OUTCOME_MOVED})
	case errors.Is(err, transport.ErrFull):
		reply(&nodev1.Reply{Outcome: nodev1.Outcome_OUTCOME_BUSY, RetryAfterMicros: hintUnknown.Microseconds()})
	case ctx.Err() != nil:
		reply(&nodev1.Reply{Outcome: nodev1.Outcome_OUTCOME_EXPIRED})
	default:
		reply(&nodev1.Reply{Outcome: nodev1.Outcome_OUTCOME_GONE})
	}
}
