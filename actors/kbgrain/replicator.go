package kbgrain

import (
	"context"
	"slices"
	"strconv"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/actors/kbindex"
	"granary.dev/granary/actors/replication"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// replicator is the owner's part in replication. A knowledge base has replicas for as long as it has its kbWork.
type replicator struct {
	part
	index *kbindex.Manager

	set *replication.Set // nil until there are replicas
}

// replicaCount returns how many replicas should run. The operator may have lowered the limit since they were requested.
func (b *base) replicaCount() int {
	if b.cfg.SingleNode || b.kb.Phase() != kb.PhaseActive {
		return 0
	}
	return min(b.kb.Replicas(), b.cfg.Replication.MaxReplicas)
}

func (r *replicator) committedPosition() *nodev1.JournalPosition {
	return &nodev1.JournalPosition{Revision: r.Committed(), Hash: r.CommittedHash()}
}

// update starts or stops replicas, and tells them what is committed.
func (r *replicator) update() {
	if r.set == nil && r.replicaCount() > 0 {
		r.set = r.cfg.Replication.NewSet(r.ID())
		r.index.Load() // a large index then keeps the replicas running while it is idle
	}
	r.announce()
}

func (r *replicator) announce() {
	if r.set != nil {
		r.set.Update(r.replicaCount(), &nodev1.ReplicaHeartbeat{
			Committed:        r.committedPosition(),
			RescoringVersion: r.index.RescoringVersion(),
		})
	}
}

// nodes starts the replicas if needed, and returns [replication.Set.Nodes].
func (r *replicator) nodes() (wanted, serving []string) {
	if r.set == nil {
		r.update()
	}
	if r.set == nil {
		return nil, nil
	}
	return r.set.Nodes()
}

func (r *replicator) describe() []*granaryv1.Replica {
	if r.set == nil {
		return nil
	}

	// The reply to a lower count is written before its commit stops the others.
	all := r.set.Describe()
	return all[:min(len(all), r.replicaCount())]
}

// whenApplied calls next once no replica holds what was deleted up to a committed revision.
func (r *replicator) whenApplied(revision int64, next func()) {
	// A deleted knowledge base starts no replicas, but those of an earlier owner may still run.
	if r.set == nil && !r.cfg.SingleNode && r.kb.Replicas() > 0 && r.replicaCount() == 0 {
		r.set = r.cfg.Replication.NewSet(r.ID())
	}
	if r.update(); r.set == nil {
		next()
		return
	}

	r.tasks.begin()
	r.set.WhenApplied(revision, func() { r.tasks.finish(next) })
}

// dismiss stops the replicas of a knowledge base that is unloaded because it is idle.
func (r *replicator) dismiss() {
	if r.set != nil {
		r.set.Dismiss()
		r.set = nil
	}
}

// becomeReplica keeps the index after a hand-off, if this node is to have a replica. That is the rule when a node joins or
// returns, and the replica can then answer while the new owner is still loading.
func (r *replicator) becomeReplica() {
	cfg, id, committed := r.cfg, r.ID(), r.committedPosition()
	if r.set == nil || !slices.Contains(cfg.Replication.Network.Successors(id, r.replicaCount()), cfg.Node) {
		return
	}
	index := r.index.HandOver()
	if index == nil {
		return
	}

	cfg.handovers.Store(id, index)
	cfg.replicaWork.Go(func() {
		cfg.Replication.StartHere(id, committed)
		cfg.takeHandover(id).Close()
	})
}

// takeHandover returns the index that this node has kept as the previous owner, or nil.
func (c *Config) takeHandover(id storeapi.Identity) *kbindex.Handover {
	found, _ := c.handovers.LoadAndDelete(id)
	index, _ := found.(*kbindex.Handover)
	return index
}

// close leaves the replicas to the next owner.
func (r *replicator) close() {
	if r.set != nil {
		r.set.Close()
	}
}

// review checks a request for some replicas, and warns if the cluster cannot run them all.
func (r *replicator) review(count int, d *decision) error {
	limit := r.cfg.Replication.MaxReplicas
	switch {
	case count == 0:
		return nil
	case count > limit && count <= r.kb.Replicas(): // a client that sends all fields again must not fail
		d.warn("the operator has lowered the limit of replicas to %d, so no more than that run", limit)
		return nil
	case !r.cfg.Allows(kb.FeatureReplicas):
		return kb.UpgradeUnfinished()
	case count > limit:
		return apierror.Errorf(apierror.CodeResourceExhausted, apierror.ReasonReplicaLimit,
			"the limit of replicas for a knowledge base is %d; ask the operator to raise cluster.max_replicas", limit).
			With("limit", strconv.Itoa(limit))
	case r.cfg.SingleNode:
		d.warn("replicas need a cluster, and this server is a single node; the setting is kept")
		return nil
	}

	if nodes := len(r.cfg.Replication.Network.Successors(r.ID(), count)); nodes < count {
		d.warn("the cluster has nodes for %d of %d replicas; the others start when nodes join", nodes, count)
	}
	return nil
}

// readIndex tells a replica which revision its waiting searches must see. The call has passed the read lease and the
// expiry of documents, as a search on the owner would.
func readIndex(g *kbGrain, c grain.Call, m *nodev1.KnowledgeBaseCall) {
	w, request := g.work, m.GetReadIndex()
	result := &nodev1.ReadIndexResult{Committed: w.replicator.committedPosition()}
	reply := &nodev1.KnowledgeBaseReply{Result: &nodev1.KnowledgeBaseReply_ReadIndex{ReadIndex: result}}

	if g.kb.Exists() == nil && request.GetUid() == g.kb.UID() {
		for _, s := range request.GetSearches() {
			w.searchLog.recorder().Searched(s.GetMember(), s.GetQuery(), s.GetTook().AsDuration(), s.GetAnswered())
		}
	}

	// An owner that is handing off may not have chosen any members, and must not dismiss the caller for that.
	result.Members, result.Serving = w.replicator.nodes()
	if _, isOwner := g.cfg.Owner.Claim(g.ID()); !isOwner {
		c.Reply(nil, grain.MovedError())
		return
	}

	// Only a search that was authorized counts as a use, so the owner takes the one that has to be recorded.
	result.OwnerOnly = g.kb.Exists() != nil || g.isExpiring(g.cfg.Now()) || g.isUseUnrecorded()
	result.Model = g.servingModel()
	if g.countUnbuilt().interim > 0 {
		result.InterimTimeLeft = w.rebuilder.interimTimeLeft()
	}
	if s := w.settings.current; s.revision != request.GetSettingsRevision() {
		result.Defaults = &nodev1.TenantDefaults{
			Version:  s.version,
			Revision: s.revision,
			Config:   wire.ConfigProto(s.config),
		}
	}
	c.Reply(reply, nil)
}

// readRescoringVectors answers [kbindex.Replica.CopyRescoringVectors].
func readRescoringVectors(g *kbGrain, c grain.Call, m *nodev1.KnowledgeBaseCall) {
	view, _ := g.ensureWork().index.Committed()
	if view == nil {
		c.Reply(nil, grain.ReadError())
		return
	}

	go g.replyWith(c, func(ctx context.Context) (*nodev1.KnowledgeBaseReply, error) {
		found, err := kbindex.ReadRescoringVectors(ctx, view, m.GetReadRescoringVectors())
		return &nodev1.KnowledgeBaseReply{
			Result: &nodev1.KnowledgeBaseReply_RescoringVectors{RescoringVectors: found},
		}, err
	})
}
