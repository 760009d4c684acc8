package kbgrain

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"time"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/kbindex"
	"granary.dev/granary/internal/search"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// maxStall is how long updates may fail before the replica is unloaded. Erasure receipts wait for it meanwhile.
const maxStall = 30 * time.Second

// mirror is one load of a replica's state and index, and keeps them current. Its methods run on the replica's mailbox,
// except load and update.
type mirror struct {
	replica   *replica
	ctx       context.Context
	cancel    context.CancelFunc
	startedAt time.Time

	// rules is a grain that is never started, so that searches pass the owner's own checks. Its state needs the lock of
	// the follower.
	rules    *kbGrain
	follower *grain.Follower
	index    *kbindex.Replica // nil until the state is read
	isLoaded bool

	announced *nodev1.JournalPosition // the latest that an owner has reported as committed
	applied   int64                   // revision of the index; during the load, a lower bound
	// isCurrent means that state and index are at a position which an owner has announced. The store may be ahead of what
	// the owner knows, and a search must not see a write that a later search on the owner would miss.
	isCurrent  bool
	isUpdating bool
	failedAt   time.Time // the first failure since the last success
	lostAt     int64     // the announced revision when the index was first seen to lack a shard; 0: it lacks none

	rescoring rescoringCopy
}

// followedState is a state together with its index.
type followedState struct {
	kbState
	index *kbindex.Preload
}

// Discard implements [grain.FollowedState].
func (s followedState) Discard() { s.index.Discard() }

// startMirror starts a load. The store is known to have reached the given revision.
func startMirror(r *replica, revision int64) *mirror {
	m := &mirror{replica: r, startedAt: time.Now(), rules: newGrain(r.cfg, r.id), applied: revision}
	m.ctx, m.cancel = context.WithCancel(context.Background())
	m.follower = m.rules.Follow()

	isWanted, isPreload, previous := r.isWanted(), r.isPreloading(), r.cfg.takeHandover(r.id)
	damaged := r.damagedShards
	r.cfg.replicaWork.Go(func() { m.load(isWanted, isPreload, previous, damaged) })
	return m
}

func (m *mirror) close() {
	m.cancel()
	m.follower.Close()
	if m.index != nil {
		m.index.Discard()
	}
	m.isLoaded, m.isCurrent = false, false
}

// post runs f on the mailbox, unless the mirror is closed by then.
func (m *mirror) post(f func()) {
	m.replica.post(func() {
		if m.ctx.Err() == nil {
			f()
		}
	})
}

// load reads the state and the index. It keeps the index until that is adopted or evicted, or the mirror is closed.
func (m *mirror) load(isWanted, isPreload bool, previous *kbindex.Handover, damaged []string) {
	r := m.replica

	var index *kbindex.Replica
	err := m.follower.Load(m.ctx, func(s grain.State) grain.FollowedState {
		state := s.(kbState)
		if state.Exists() != nil || !isWanted && !r.cfg.Indexes.IsLarge(state.KB) {
			return nil
		}
		m.rules.kb = state.KB
		index = r.cfg.Indexes.NewReplica(r.id, state.KB, !isPreload, previous, damaged)
		return followedState{state, index.Preload}
	})
	if index == nil {
		previous.Close()
		m.post(func() { r.fail(cmp.Or(err, kbindex.ErrOtherIndex)) })
		return
	}
	defer index.Close()
	m.post(func() { m.index = index })

	if err = index.Wait(m.ctx); err == nil {
		m.post(m.finishLoad)
		select {
		case <-index.Released():
		case <-m.ctx.Done():
		}
	}

	switch {
	case index.WasEvicted():
		m.post(func() { r.fail(search.ErrNoMemory) })
	case err != nil:
		m.post(func() { r.fail(err) })
	default:
		m.post(r.retire)
	}
}

func (m *mirror) finishLoad() {
	m.replica.log.Info("replica loaded", "took", time.Since(m.startedAt))
	m.isLoaded = true
	m.replica.answerPreloads()
	m.catchUp()
}

// announce takes a position that an owner has committed. Calls overtake each other, so it may be an old one.
func (m *mirror) announce(p *nodev1.JournalPosition) {
	switch latest := m.announced; {
	case p.GetRevision() > latest.GetRevision():
		m.announced = p
	case p.GetRevision() == latest.GetRevision() && !bytes.Equal(p.GetHash(), latest.GetHash()):
		m.replica.fail(grain.ErrOtherHistory)
	}
	m.catchUp()
}

// catchUp starts an update if one is needed. The update has the follower's lock.
func (m *mirror) catchUp() {
	target := m.announced
	isNeeded := target.GetRevision() > m.applied || !m.isCurrent && target.GetRevision() == m.applied
	if target == nil || !isNeeded || !m.isLoaded || m.isUpdating || !m.tryLock() {
		return
	}

	m.isUpdating, m.isCurrent = true, false
	m.replica.cfg.replicaWork.Go(func() {
		reached, err := grain.Guard(m.replica.log, "replica update", func() (int64, error) { return m.update(target) })
		m.follower.Unlock()
		m.post(func() { m.finishUpdate(target.GetRevision(), reached, err) })
	})
}

// tryLock locks the state. It fails if an activation on this node is taking it over.
func (m *mirror) tryLock() bool {
	if m.follower.TryLock() {
		return true
	}
	if !m.replica.isOwnerNode() {
		m.replica.fail(kbindex.ErrOtherIndex) // that activation has ended before it got to the index
	}
	return false
}

// update applies the journal up to a position at least, and returns the revision that it has reached.
func (m *mirror) update(target *nodev1.JournalPosition) (int64, error) {
	ctx, cancel := context.WithTimeout(m.ctx, taskTimeout)
	defer cancel()

	var effects []grain.Effect
	err := m.follower.Advance(ctx, kbState{KB: m.rules.kb, capture: &effects}, target.GetRevision())
	m.index.Record(effects)
	if err != nil {
		return 0, err
	}

	at := m.follower.Position()
	if at.Seq == target.GetRevision() && !bytes.Equal(at.Hash, target.GetHash()) {
		return 0, grain.ErrOtherHistory
	}
	return at.Seq, m.index.Update(ctx, m.rules.kb)
}

func (m *mirror) finishUpdate(target, reached int64, err error) {
	m.isUpdating = false
	m.failedAt = cmp.Or(m.failedAt, time.Now())
	mayPass := grain.IsTransient(err) || errors.Is(err, kbindex.ErrRowsMissing)

	switch {
	case err == nil:
		m.failedAt = time.Time{}
		m.applied, m.isCurrent = reached, reached == target
		m.replica.reads.serve()
		if m.applied == m.announced.GetRevision() {
			m.rescoring.update(m)
		}
	case mayPass && time.Since(m.failedAt) < maxStall:
		if m.announced.GetRevision() == target {
			return // the next heartbeat retries
		}
	default:
		m.replica.fail(err)
	}
	m.catchUp()
}

// describe fills in a report. It fails the replica if its index has become unusable.
func (m *mirror) describe(report *nodev1.ReplicaReport) {
	report.State, report.Revision = granaryv1.ReplicaState_REPLICA_STATE_LOADING, m.applied
	if !m.isLoaded {
		return
	}

	size, err := m.index.Health()
	if lost := m.index.LostShards(); !m.mayRecover(lost) && err != nil {
		m.replica.damagedShards = append(m.replica.damagedShards, lost...)
		m.replica.fail(err)
		return
	}

	report.State, report.IndexBytes = granaryv1.ReplicaState_REPLICA_STATE_SERVING, size
	if !m.index.HasModel() {
		report.State = granaryv1.ReplicaState_REPLICA_STATE_FAILED
	}
}

// mayRecover reports whether the index has lost shards that it may no longer need once it has caught up. The owner
// erases a document from its shard without waiting for replicas to hear of the deletion.
func (m *mirror) mayRecover(lostShards []string) bool {
	if len(lostShards) == 0 {
		m.lostAt = 0
		return false
	}

	m.lostAt = cmp.Or(m.lostAt, m.announced.GetRevision())
	return m.applied < m.lostAt
}
