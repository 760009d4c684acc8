package kbgrain

import (
	"cmp"
	"errors"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/actors/kbindex"
	"granary.dev/granary/actors/replication"
	"granary.dev/granary/client/backoff"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/search"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

const (
	// preloadLifetime is how long a preload waits for its knowledge base. It covers a whole drain.
	preloadLifetime = time.Minute
	// maxOwnerSilence is how long a replica waits for a heartbeat before it calls the owner. After a failover, that call
	// activates the knowledge base, even if no client does.
	maxOwnerSilence = 2 * replication.HeartbeatInterval
)

// reloadBackoff spaces the loads of a replica that keeps failing or being evicted.
var reloadBackoff = backoff.Exponential{Initial: time.Second, Max: 10 * time.Minute, Factor: 4}

// replica is the actor that follows a knowledge base on a node which does not own it. It answers searches, writes nothing,
// and leaves its state and index to the knowledge base if that moves here. A preload is a replica that no owner has asked
// for: it only waits for that move.
//
//	heartbeat or preload ──▶ loading ──▶ serving ──▶ adopted, dismissed or expired: the actor stops
//	                            ▲  │        │
//	                    backoff └─ failed ◀─┘ evicted, or another generation or history
type replica struct {
	cfg *Config
	id  storeapi.Identity
	log *slog.Logger

	post    func(func()) // runs a function on the mailbox, unless the actor has stopped; safe on any goroutine
	timer   *time.Timer
	stopped chan struct{}

	heardAt      time.Time // the last heartbeat; zero: no owner wants the replica
	preloadUntil time.Time
	preloads     []grain.Call // that wait for the load

	mirror   *mirror                // nil after a failure
	failure  granaryv1.ReplicaState // why
	failures int
	retryAt  time.Time

	damagedShards []string // that earlier mirrors have lost; the owner may never read them, and so not repair them

	reads    readIndexer
	searches atomic.Int64 // answered
}

// replicaTask is the message of [replica.post].
type replicaTask func()

// NewReplica returns the replica of a knowledge base.
func NewReplica(cfg *Config, id storeapi.Identity) actor.Actor {
	r := &replica{cfg: cfg, id: id, log: cfg.Logger.With("grain", id.String()), stopped: make(chan struct{})}
	r.reads.replica = r
	return r
}

// Receive implements actor.Actor.
func (r *replica) Receive(ctx actor.Context) {
	switch m := ctx.Message().(type) {
	case *actor.Started:
		r.start(ctx)
		return
	case *actor.Stopping:
		close(r.stopped)
		r.timer.Stop()
		r.unload()
		r.reads.flush()
		return
	case grain.Call:
		r.handle(m)
	case replicaTask:
		m()
	case interface{ DrainRequested() }:
		r.retire()
	default:
		return
	}

	if !r.isWanted() && !r.isPreloading() {
		ctx.Stop(ctx.Self())
	}
}

func (r *replica) start(ctx actor.Context) {
	root, self := ctx.ActorSystem().Root, ctx.Self()
	r.post = func(f func()) { grain.Tell(root, self, replicaTask(f)) }
	r.timer = time.AfterFunc(replication.HeartbeatInterval, func() { r.post(r.tick) })
}

func (r *replica) isWanted() bool     { return time.Since(r.heardAt) < replication.Lease }
func (r *replica) isPreloading() bool { return time.Now().Before(r.preloadUntil) }

// dismiss ends the lease. A preload goes on.
func (r *replica) dismiss() {
	if r.heardAt = (time.Time{}); !r.isPreloading() {
		r.unload()
	}
}

// retire makes the actor stop.
func (r *replica) retire() {
	r.preloadUntil = time.Time{}
	r.dismiss()
}

func (r *replica) tick() {
	r.timer.Reset(replication.HeartbeatInterval)
	r.updatePriority()

	if r.isWanted() && time.Since(r.heardAt) > maxOwnerSilence {
		r.reads.askOwner()
	}
}

// updatePriority lets the index keep its memory only while the knowledge base is on its way here.
func (r *replica) updatePriority() {
	if r.mirror != nil && r.mirror.index != nil {
		r.mirror.index.SetGivesWay(!r.isPreloading())
	}
}

func (r *replica) handle(c grain.Call) {
	m, _ := c.Request().(*nodev1.KnowledgeBaseCall)
	switch control := m.GetReplicaControl(); {
	case control.GetHeartbeat() != nil:
		report := r.receiveHeartbeat(control.GetHeartbeat())
		c.Reply(
			&nodev1.KnowledgeBaseReply{Result: &nodev1.KnowledgeBaseReply_ReplicaReport{ReplicaReport: report}},
			nil,
		)
	case control.GetStop():
		r.dismiss()
		c.Reply(wire.DoneReply(), nil)
	case control.GetPreload():
		r.preload(c)
	case replication.MayServe(m):
		r.cfg.Queues.Notice(r.id.Tenant)
		r.reads.whenCurrent(grain.OrReply(c, func() { r.search(c, m) }))
	default:
		c.Reply(nil, declinedError())
	}
}

// declinedError makes the router send a search to the owner.
func declinedError() error { return grain.TryAgain(0, "the replica cannot answer") }

// receiveHeartbeat renews the lease, starts whatever the replica lacks, and reports on it without waiting.
func (r *replica) receiveHeartbeat(h *nodev1.ReplicaHeartbeat) *nodev1.ReplicaReport {
	r.heardAt = time.Now()
	report := &nodev1.ReplicaReport{Revision: h.GetCommitted().GetRevision(), SearchCount: r.searches.Load()}

	// A previous owner may not know yet that the knowledge base has moved here.
	if r.mirror == nil && !r.isOwnerNode() && !time.Now().Before(r.retryAt) {
		r.mirror = startMirror(r, h.GetCommitted().GetRevision())
	}

	m := r.mirror
	if m != nil {
		m.announce(h.GetCommitted())
		m.rescoring.announced = h.GetRescoringVersion()
		m.rescoring.update(m)
		m.describe(report)
	}
	if r.mirror == nil {
		report.State = cmp.Or(r.failure, granaryv1.ReplicaState_REPLICA_STATE_LOADING)
	}
	return report
}

func (r *replica) isOwnerNode() bool {
	_, isPlacedHere := r.cfg.Owner.Claim(r.id)
	return isPlacedHere
}

// preload replies once the index is loaded, or will not be.
func (r *replica) preload(c grain.Call) {
	r.preloadUntil = time.Now().Add(preloadLifetime)
	r.preloads = append(r.preloads, c)
	r.updatePriority()

	switch {
	case r.mirror == nil:
		r.mirror = startMirror(r, 0)
	case r.mirror.isLoaded:
		r.answerPreloads()
	}
}

func (r *replica) answerPreloads() {
	for _, c := range r.preloads {
		c.Reply(wire.DoneReply(), nil)
	}
	r.preloads = nil
}

// unload frees the state and the index, unless they were adopted.
func (r *replica) unload() {
	if r.mirror != nil {
		r.mirror.close()
		r.mirror = nil
	}
	r.reads.declineAll()
	r.answerPreloads()
}

// fail unloads the replica. A later heartbeat loads it again.
func (r *replica) fail(err error) {
	if time.Since(r.mirror.startedAt) > reloadBackoff.Max {
		r.failures = 0
	}
	r.preloadUntil = time.Time{}
	r.unload()

	switch {
	case errors.Is(err, kbindex.ErrOtherIndex): // after a reindex, for instance
		r.failure, r.failures = granaryv1.ReplicaState_REPLICA_STATE_LOADING, 0
	case errors.Is(err, search.ErrNoMemory):
		r.failure = granaryv1.ReplicaState_REPLICA_STATE_NO_MEMORY
		r.log.Info("no memory for a replica; will retry")
	default:
		r.failure = granaryv1.ReplicaState_REPLICA_STATE_FAILED
		r.log.Warn("replica failed; will retry", "error", err)
	}

	r.retryAt = time.Now().Add(reloadBackoff.Delay(r.failures))
	r.failures++
}
