package kbgrain

import (
	"cmp"
	"context"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/actors/retrieval"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
)

// search starts a search on the replica's state, which is current and locked. It takes the steps of [searchCall] that
// the owner has not taken in its reply to ReadIndex.
func (r *replica) search(c grain.Call, m *nodev1.KnowledgeBaseCall) {
	mirror, owner := r.mirror, r.reads.latest
	g := mirror.rules

	canServe := g.servingModel() == owner.GetModel() && mirror.index.HasModel() && !mirror.rescoring.isBehind()
	if !canServe || m.GetSearch().GetMinRevision() > mirror.applied {
		c.Reply(nil, declinedError())
		return
	}

	// If this node cannot read the texts, the owner may still be able to.
	if m.GetSearch().GetAllowStale() {
		m = proto.CloneOf(m)
		m.GetSearch().AllowStale = false
	}

	request, err := g.parseSearch(m)
	if err = cmp.Or(g.authorize(m), err); err != nil {
		c.Reply(wire.ErrorReply(err), nil)
		return
	}

	target, ok := r.newTarget(m, &request)
	if !ok {
		c.Reply(nil, declinedError())
		return
	}

	c = g.markBypass(c, m.GetHeader())
	q := r.cfg.Searcher.NewQuery(request, target)
	go g.runSearch(countedCall{c, &r.searches}, q, owner.GetServing())
}

// newTarget describes the replica's state to a search. It reports false if the index was just evicted.
func (r *replica) newTarget(m *nodev1.KnowledgeBaseCall, request *retrieval.Request) (retrieval.Target, bool) {
	mirror := r.mirror
	g := mirror.rules

	tenant := tenantSettings{part: part{base: &g.base}, current: r.reads.settings}
	t := tenant.newTarget(request)
	t.Revision, t.StateHash = mirror.applied, string(mirror.follower.Position().Hash)
	t.Access = g.accessUnder(g.kb.Access.Policy(), m.GetHeader())
	t.Refresh = r.refresh
	g.describeState(&t, r.reads.latest.GetInterimTimeLeft)

	if countsInAnalytics(m) {
		t.Log = callLog{replicaLog{r, t.Scope.UID}, m.GetHeader()}
	}
	ok := mirror.index.Select(&t)
	return t, ok
}

// refresh implements [retrieval.Target.Refresh]. It runs off the mailbox.
func (r *replica) refresh(ctx context.Context) error {
	done := make(chan error, 1)
	r.post(func() { r.reads.whenCurrent(func(err error) { done <- err }) })

	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return ctx.Err()
	case <-r.stopped:
		return declinedError()
	}
}

// replicaLog passes the searches of a replica on to the owner's analytics.
type replicaLog struct {
	replica *replica
	uid     string
}

// Searched implements [searchCounter].
func (l replicaLog) Searched(member, query string, took time.Duration, answered bool) {
	s := &nodev1.LoggedSearch{Query: query, Took: durationpb.New(took), Answered: answered, Member: member}
	l.replica.post(func() { l.replica.reads.record(l.uid, s) })
}

// countedCall counts a call if it succeeds.
type countedCall struct {
	grain.Call
	count *atomic.Int64
}

// Reply implements [grain.Call].
func (c countedCall) Reply(m proto.Message, err error) {
	if err == nil {
		c.count.Add(1)
	}
	c.Call.Reply(m, err)
}
