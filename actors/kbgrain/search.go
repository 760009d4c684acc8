package kbgrain

import (
	"context"
	"strconv"
	"time"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/actors/retrieval"
	"granary.dev/granary/internal/domain/kb"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// search answers a query on the index as committed; stale says that it may not be
// the newest. Everything after the mailbox's look at the state runs on a
// goroutine of its own.
func (g *kbGrain) search(c grain.Call, r *granaryv1.SearchRequest, stale bool) {
	if err := g.kb.Exists(); err != nil {
		g.answer(c, wire.ErrorReply(err))
		return
	}
	if g.deferUntilCreated(func() { g.search(c, r, stale) }, c) || !stale && g.deferUntilExpired(func() { g.search(c, r, stale) }, c) {
		return
	}
	request, err := retrieval.Parse(r)
	if err != nil {
		c.Reply(wire.ErrorReply(err), nil)
		return
	}
	if r.GetMinRevision() > g.Committed() {
		g.awaitRevision(c, r)
		return
	}
	t := retrieval.Target{KB: g.ID().ID, Scope: g.scope(), Stale: stale, Retention: g.kb.Retention(), Config: g.effective(request.Override),
		ConfigVersion: g.kb.ConfigVersion(), TenantVersion: g.work.settings.version, Began: time.Now(), Log: g.searchLogFor(c)}
	g.ensureIndex(grain.OrReply(c, func() {
		ix := g.work.index // not the model of the state: another generation may be on its way to the journal
		t.Index, t.Engine, t.Pending = &ix.Index, ix.idx, g.onTheWay()
		if t.Config.Mode != kb.ModeKeyword {
			t.Notice = g.otherModel()
		}
		t.Results, t.StateHash, t.Revision = ix.asked(g.cfg.Cache, g.ID()), g.StateHash(), g.Committed()
		if r.GetAsOfRevision() != 0 || r.GetGeneration() != 0 {
			v, err := g.sideViewFor(r)
			switch {
			case grain.IsUnapplied(err):
				c.Reply(nil, err)
				return
			case err != nil:
				g.answer(c, wire.ErrorReply(err))
				return
			case v != nil:
				t.Overlay = &v.Overlay
			}
		}
		q := g.cfg.Searcher.NewQuery(request, t)
		ix.searches.Add(1)
		go func() {
			defer ix.searches.Add(-1)
			grain.GrowStack(0)
			reply, err := q.Run(c.Context())
			if err != nil {
				c.Reply(nil, err)
				return
			}
			c.Reply(&nodev1.KnowledgeBaseReply{Revision: reply.GetRevision(), Result: &nodev1.KnowledgeBaseReply_Search{Search: reply}}, nil)
		}()
	}))
}

// minRevision is a search that waits for a revision still to come.
type minRevision struct {
	revision int64
	call     grain.Call
	request  *granaryv1.SearchRequest
	stop     func() bool
}

// awaitRevision keeps a search until its revision is committed or its caller gives up.
func (g *kbGrain) awaitRevision(c grain.Call, r *granaryv1.SearchRequest) {
	m := &minRevision{revision: r.GetMinRevision(), call: c, request: r}
	m.stop = context.AfterFunc(c.Context(), func() { g.Tell(m) })
	// Leave the caller time to hear why: answer a moment before its deadline.
	if at, ok := c.Context().Deadline(); ok {
		t := time.AfterFunc(max(0, time.Until(at)-revisionMargin), func() { g.Tell(m) })
		stop := m.stop
		m.stop = func() bool { t.Stop(); return stop() }
	}
	w := g.ensureWork()
	w.revisionWaiters = append(w.revisionWaiters, m)
}

const revisionMargin = 100 * time.Millisecond

// dropWaiting answers a search whose revision did not come in time.
func (g *kbGrain) dropWaiting(m *minRevision) {
	w := g.ensureWork()
	for i, o := range w.revisionWaiters {
		if o == m {
			w.revisionWaiters = append(w.revisionWaiters[:i:i], w.revisionWaiters[i+1:]...)
			m.stop()
			m.call.Reply(wire.ErrorReply(kb.Errorf(kb.CodeFailedPrecondition, kb.ReasonRevisionNotReached,
				"revision %d is not reached, the knowledge base is at %d", m.revision, g.Committed()).
				With("revision", strconv.FormatInt(g.Committed(), 10))), nil)
			return
		}
	}
}
