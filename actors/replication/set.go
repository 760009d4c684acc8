package replication

import (
	"context"
	"errors"
	"math"
	"slices"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/internal/domain/storeapi"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// errDismissed ends a set together with its replicas.
var errDismissed = errors.New("the replicas are dismissed")

// Set is the owner's side of replication. It chooses the nodes, tells them about commits, and tracks their progress. It
// runs off the mailbox, so that heartbeats do not keep a knowledge base from becoming idle. It is safe for concurrent use.
type Set struct {
	cfg    *Config
	id     storeapi.Identity
	ctx    context.Context
	cancel context.CancelCauseFunc

	mu        sync.Mutex
	count     int
	heartbeat *nodev1.ReplicaHeartbeat
	view      int64              // under which wanted was chosen
	wanted    []string           // replaced, never modified
	members   map[string]*member // the wanted nodes, and those that may still have a replica
	waiters   []waiter

	// Until then, any node may still have a replica that an earlier owner started. Zero once they have been told to stop.
	straysUntil time.Time
}

// waiter is a call of [Set.WhenApplied].
type waiter struct {
	revision int64
	notify   func()
}

// NewSet returns a set without replicas. End it with [Set.Close] or [Set.Dismiss].
func (c *Config) NewSet(id storeapi.Identity) *Set {
	s := &Set{cfg: c, id: id, members: make(map[string]*member)}
	s.straysUntil = time.Now().Add(Lease)
	s.ctx, s.cancel = context.WithCancelCause(context.Background())

	c.sets.Store(s, nil)
	go s.followView()
	return s
}

// Close ends the heartbeats. The replicas stay, for the next owner.
func (s *Set) Close() { s.cancel(nil) }

// Dismiss is [Set.Close] for a knowledge base that is unloaded. It also stops the replicas.
func (s *Set) Dismiss() { s.cancel(errDismissed) }

// Update sets the number of replicas, and what they should catch up with.
func (s *Set) Update(count int, h *nodev1.ReplicaHeartbeat) {
	s.mu.Lock()
	defer s.mu.Unlock()

	isNewer := !proto.Equal(h, s.heartbeat)
	s.heartbeat = h
	if count != s.count {
		s.count, s.view = count, 0
	}
	s.chooseMembers()

	if isNewer {
		for _, m := range s.members {
			m.noteLag()
			m.wake()
		}
	}
}

// followView moves the replicas when nodes join or leave.
func (s *Set) followView() {
	defer s.cfg.sets.Delete(s)

	for grain.Sleep(s.ctx, HeartbeatInterval) == nil {
		s.mu.Lock()
		s.chooseMembers()
		s.notifyWaiters()
		s.mu.Unlock()
	}
}

// chooseMembers applies a new view or count. The caller holds mu.
func (s *Set) chooseMembers() {
	// An owner that is handing off changes nothing. It would stop the replica that is about to be adopted.
	claim, isOwner := s.cfg.Owner.Claim(s.id)
	if !isOwner || claim.View == s.view {
		return
	}
	wanted := s.cfg.Network.Successors(s.id, s.count)
	if now, _ := s.cfg.Owner.Claim(s.id); now.View != claim.View {
		return
	}

	s.view, s.wanted = claim.View, wanted
	for _, m := range s.members {
		m.wake()
	}
	s.addMembers(wanted)
}

// addMembers starts calling some nodes. Those that are not wanted are told to stop. The caller holds mu.
func (s *Set) addMembers(nodes []string) {
	for _, node := range nodes {
		if s.members[node] == nil {
			s.members[node] = startMember(s, node)
		}
	}
}

// Nodes returns the nodes that should have a replica. It also returns those that serve searches, this one first, or nil if
// no replica does.
func (s *Set) Nodes() (wanted, serving []string) {
	s.mu.Lock()
	defer s.mu.Unlock()

	serving = append(make([]string, 0, 1+len(s.wanted)), s.cfg.Node)
	for _, node := range s.wanted {
		if s.members[node].state() == granaryv1.ReplicaState_REPLICA_STATE_SERVING {
			serving = append(serving, node)
		}
	}

	if len(serving) == 1 {
		return s.wanted, nil
	}
	return s.wanted, serving
}

// Describe returns the replicas as clients see them.
func (s *Set) Describe() (replicas []*granaryv1.Replica) {
	s.mu.Lock()
	defer s.mu.Unlock()

	for _, node := range s.wanted {
		replicas = append(replicas, s.members[node].describe())
	}
	return replicas
}

// WhenApplied calls notify once no replica holds a state from before a revision. notify must not block or call the set.
func (s *Set) WhenApplied(revision int64, notify func()) {
	s.mu.Lock()
	defer s.mu.Unlock()

	if _, isOwner := s.cfg.Owner.Claim(s.id); isOwner && time.Now().Before(s.straysUntil) {
		s.straysUntil = time.Time{}
		s.addMembers(s.cfg.Network.Successors(s.id, math.MaxInt))
	}

	s.waiters = append(s.waiters, waiter{revision, notify})
	s.notifyWaiters()
}

// notifyWaiters ends the waits that are over. The caller holds mu.
func (s *Set) notifyWaiters() {
	if _, isOwner := s.cfg.Owner.Claim(s.id); !isOwner || s.view == 0 {
		return // the members are unknown because of a hand-off, and the next owner waits for them
	}

	s.waiters = slices.DeleteFunc(s.waiters, func(w waiter) bool {
		for _, m := range s.members {
			if m.report.GetRevision() < w.revision && !m.hasExpired() {
				return false
			}
		}
		w.notify()
		return true
	})
}
