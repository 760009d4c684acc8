package replication

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"granary.dev/granary/actors/grain"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

const (
	// minHeartbeatGap lets a replica apply the commits of an import in batches.
	minHeartbeatGap  = 100 * time.Millisecond
	heartbeatTimeout = 2 * time.Second
)

// member is the owner's record of one replica. Its goroutine sends the heartbeats.
type member struct {
	set     *Set
	node    string
	changed chan struct{} // asks for a heartbeat now

	// Guarded by the set's mutex, which the methods that use them require.
	report      *nodev1.ReplicaReport // nil until it has responded
	heardAt     time.Time
	unreachable bool
	awaited     int64     // a revision that it lacks
	awaitedFrom time.Time // when it was first seen to lack it; zero: it is not behind
}

func startMember(s *Set, node string) *member {
	// The previous owner may have renewed the replica's lease until just now.
	m := &member{set: s, node: node, changed: make(chan struct{}, 1), heardAt: time.Now()}
	m.noteLag()

	go m.run()
	return m
}

func (m *member) wake() {
	select {
	case m.changed <- struct{}{}:
	default:
	}
}

// run sends heartbeats until the replica has stopped or the set ends.
func (m *member) run() {
	ctx := m.set.ctx
	for ctx.Err() == nil {
		control := m.nextControl()
		report, err := m.send(ctx, control)
		if ctx.Err() != nil {
			break
		}
		if hasLeft := m.record(control, report, err); hasLeft {
			return
		}

		_ = grain.Sleep(ctx, minHeartbeatGap) // the loop checks ctx
		select {
		case <-m.changed:
		case <-time.After(HeartbeatInterval):
		case <-ctx.Done():
		}
	}

	if errors.Is(context.Cause(ctx), errDismissed) {
		_, _ = m.send(context.WithoutCancel(ctx), stopControl()) // if it is lost, the lease ends the replica
	}
}

func (m *member) send(ctx context.Context, control *nodev1.ReplicaControl) (*nodev1.ReplicaReport, error) {
	ctx, cancel := context.WithTimeout(ctx, heartbeatTimeout)
	defer cancel()
	return m.set.cfg.control(ctx, m.node, m.set.id, control)
}

func heartbeatControl(h *nodev1.ReplicaHeartbeat) *nodev1.ReplicaControl {
	return &nodev1.ReplicaControl{Command: &nodev1.ReplicaControl_Heartbeat{Heartbeat: h}}
}

func stopControl() *nodev1.ReplicaControl {
	return &nodev1.ReplicaControl{Command: &nodev1.ReplicaControl_Stop{Stop: true}}
}

func (m *member) nextControl() *nodev1.ReplicaControl {
	s := m.set
	s.mu.Lock()
	defer s.mu.Unlock()

	if !m.isWanted() {
		return stopControl()
	}
	return heartbeatControl(s.heartbeat)
}

// record takes the outcome of a call, and reports whether the member has left the set.
func (m *member) record(control *nodev1.ReplicaControl, report *nodev1.ReplicaReport, err error) (hasLeft bool) {
	s := m.set
	s.mu.Lock()
	defer s.mu.Unlock()
	defer s.notifyWaiters()

	if m.unreachable = err != nil; err == nil {
		m.report, m.heardAt = report, time.Now()
		m.noteLag()
	}

	hasStopped := err == nil && control.GetStop() || errors.Is(err, ErrNodeGone) || m.hasExpired()
	if hasStopped && !m.isWanted() {
		delete(s.members, m.node)
		return true
	}

	// A heartbeat does not wait for the replica, so its progress is polled.
	if err == nil && (!m.awaitedFrom.IsZero() || m.state() == granaryv1.ReplicaState_REPLICA_STATE_LOADING) {
		m.wake()
	}
	return false
}

func (m *member) isWanted() bool { return slices.Contains(m.set.wanted, m.node) }

// hasExpired reports whether the replica has dropped its index for lack of heartbeats. It checks its lease once in each
// interval, and may have got a heartbeat whose response was lost.
func (m *member) hasExpired() bool {
	return m.unreachable && time.Since(m.heardAt) > Lease+3*HeartbeatInterval
}

// noteLag starts a new measurement once the replica has reached the awaited revision. Under steady writes it is always a
// little behind, which must not add up.
func (m *member) noteLag() {
	applied, committed := m.report.GetRevision(), m.set.heartbeat.GetCommitted().GetRevision()
	switch {
	case applied >= committed:
		m.awaited, m.awaitedFrom = 0, time.Time{}
	case applied >= m.awaited:
		m.awaited, m.awaitedFrom = committed, time.Now()
	}
}

func (m *member) state() granaryv1.ReplicaState {
	if m.unreachable {
		return granaryv1.ReplicaState_REPLICA_STATE_UNREACHABLE
	}
	return cmp.Or(m.report.GetState(), granaryv1.ReplicaState_REPLICA_STATE_LOADING)
}

func (m *member) describe() *granaryv1.Replica {
	out := &granaryv1.Replica{
		Node:        "nodes/" + m.node,
		State:       m.state(),
		SearchCount: m.report.GetSearchCount(),
		IndexBytes:  m.report.GetIndexBytes(),
	}
	if m.report != nil && !m.awaitedFrom.IsZero() {
		out.LagRevisions = m.set.heartbeat.GetCommitted().GetRevision() - m.report.GetRevision()
		out.Lag = durationpb.New(time.Since(m.awaitedFrom).Round(time.Millisecond))
	}
	return out
}
