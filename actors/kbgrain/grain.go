package kbgrain

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/ingest"
	"granary.dev/granary/actors/kbindex"
	"granary.dev/granary/actors/sched"
	"granary.dev/granary/actors/sourcesync"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
)

// base is what the grain shares with its parts. The parts never assign to its fields.
type base struct {
	grain.Core
	cfg         *Config
	operations  operationTable
	kb          *kb.KB // the decided state, including uncommitted events
	activatedAt time.Time
}

// kbGrain is the virtual actor of one knowledge base. A node holds many idle ones, so keep it small: new
// state belongs in a part of kbWork.
type kbGrain struct {
	base
	work *kbWork // nil while idle; see ensureWork

	// State of parts that must survive a trim.
	grant   storageGrant
	backlog eventBacklog
	texts   previousTexts
	sweep   sweepState
	refresh recordRefresh

	storingUse bool      // lastUse is being committed
	lastUse    time.Time // as recorded; only for a knowledge base that expires when idle
}

// Receive implements actor.Actor.
func (g *kbGrain) Receive(ctx actor.Context) {
	if c, ok := ctx.Message().(grain.Call); ok && g.Loading() && !g.Draining() && isSearch(c) {
		g.ensureWork().settings.fetch() // in parallel with the load
	}
	defer recordMailboxTime(&g.base, ctx.Message(), time.Now())
	g.Core.Receive(ctx)
}

// slowMessage is how long one message may keep the other calls to a large knowledge base waiting.
const slowMessage = 50 * time.Millisecond

// recordMailboxTime charges a message to the knowledge base, and logs it if it was slow.
func recordMailboxTime(b *base, message any, began time.Time) {
	took := time.Since(began)
	b.cfg.Queues.Usage.Add(b.ID().Tenant, b.ID().ID, took)

	if took > slowMessage && b.kb != nil && b.kb.IsPaged() {
		b.Log().Info("slow mailbox message", "type", fmt.Sprintf("%T", message), "milliseconds", took.Milliseconds())
	}
}

// Vacant reports that the knowledge base is not known to exist, so that the cluster map omits its grain.
func (g *kbGrain) Vacant() bool { return g.kb == nil || g.kb.Phase() != kb.PhaseActive }

// SlowToLoad tells the cluster that the next owner should preload this knowledge base. One whose index is not in
// memory makes its next search wait on any node.
func (g *kbGrain) SlowToLoad() bool {
	return g.kb != nil && g.work != nil && g.work.index.Loaded() && g.cfg.Indexes.IsLarge(g.kb)
}

// ReceiveOwn implements [grain.Behavior]. It handles the messages of runs, timers and background work.
func (g *kbGrain) ReceiveOwn(ctx actor.Context) {
	switch m := ctx.Message().(type) {
	case ingest.Report:
		g.ensureWork().runner.receiveReport(m)
	case *ingest.DerivedReport:
		g.ensureWork().runner.receiveDerived(m)
	case *settingsMsg:
		g.ensureWork().settings.receive(m)
	case *kbindex.Message:
		m.Deliver(ctx)
	case *wakeMsg:
		g.wake(ctx, m)
	case *staleMsg:
		m.fallback.continueStale()
	case interface{ TrimRequested() }:
		g.trim()
	default:
		if g.work != nil {
			g.receiveForWork(ctx, g.work)
		}
	}
}

// receiveForWork handles the messages that are obsolete once their kbWork is dropped.
func (g *kbGrain) receiveForWork(ctx actor.Context, w *kbWork) {
	switch m := ctx.Message().(type) {
	case *taskMsg:
		if m.owner == &w.tasks && g.Err() == nil {
			m.run()
			g.expire()
			g.startDue(ctx)
			g.leaveWhenDrained()
		}
	case *storageMsg:
		if m.owner == &w.quota && g.Err() == nil && w.quota.receive(m) {
			g.leaveWhenDrained()
		}
	case *vectorsWrittenMsg:
		w.vectors.recordWrite(m)
	case *permitLostMsg:
		w.runner.pauseWithoutPermit(ctx, m)
	case *watchTimeoutMsg:
		w.watchers.end(m.watcher)
	case *waiter:
		w.waiters.expire(m)
	case *sourcesync.Result:
		w.sites.finish(m)
	}
}

// Backlogged lets [grain.Core] delay background commits for batching. Core finds the method by a type assertion.
func (g *kbGrain) Backlogged() bool { return g.work != nil && g.work.runner.isBacklogged() }

// Restore implements [grain.Behavior]. It runs on the loading goroutine.
func (g *kbGrain) Restore(ctx context.Context, snapshot []byte) (_ grain.State, err error) {
	var k *kb.KB
	if len(snapshot) == 0 {
		k = kb.New(g.ID().ID)
	} else if k, err = grain.RestoreKB(ctx, g.cfg.Store, g.ID(), snapshot); err != nil {
		return nil, err
	}

	k.SetTableThresholds(g.cfg.DocumentTable)
	return kbState{KB: k}, nil
}

// Adopt implements [grain.Behavior].
func (g *kbGrain) Adopt(s grain.State, counters []storeapi.Counter) {
	if followed, ok := s.(followedState); ok {
		g.kb = followed.KB
		g.ensureWork().index.Adopt(followed.index)
	} else {
		g.kb = s.(kbState).KB
	}

	g.activatedAt, g.lastUse = g.cfg.Now(), lastUseOf(counters)
	g.grant = storageGrant{}
	g.backlog = eventBacklog{}
	g.sweep = sweepState{
		done: g.kb.WasSwept() || g.kb.Revision() == 0,
	}
}

// Freeze implements [grain.Behavior]. A deleted knowledge base needs no snapshot except that of its erasure.
func (g *kbGrain) Freeze() *grain.Frozen {
	if g.kb.Phase() == kb.PhaseDeleted {
		return nil
	}
	// New garbage needs an event, except that of a reindex.
	swept := g.sweep.done && !g.HasPendingWork() && g.kb.Generations.Building() == nil
	return grain.FreezeKB(g.kb, g.cfg.Format(), swept)
}

// kbState adapts kb.KB to [grain.State].
type kbState struct {
	*kb.KB
	capture  *[]grain.Effect // collects the effect of each event; nil during replay
	prepared *kb.PreparedSwitch
}

// ApplyEvent implements [grain.State].
func (s kbState) ApplyEvent(e storeapi.Event, ev kb.Event) error {
	if s.capture == nil {
		return s.Apply(e.Seq, e.Time, ev)
	}
	if kb.AffectsManyDocuments(ev) {
		bulk := &kb.BulkChange{Prepared: s.prepared}
		*s.capture = append(*s.capture, grain.Effect{Event: ev, Bulk: bulk})
		return s.ApplyToMany(e.Seq, e.Time, ev, bulk)
	}
	id := kb.Subject(ev)
	before, rebindings := s.Document(id), s.Access.Rebindings()
	err := s.Apply(e.Seq, e.Time, ev)
	*s.capture = append(*s.capture, grain.Effect{
		Event:   ev,
		Before:  before,
		After:   s.Document(id),
		Rebound: s.Access.Rebindings() != rebindings,
	})
	return err
}

// NeedsCounters implements [grain.State]. The last use of a knowledge base that expires when idle is a counter.
func (s kbState) NeedsCounters() bool { return s.Idle() > 0 }

// scope identifies the bulk data of this incarnation.
func (b *base) scope() storeapi.Scope { return storeapi.Scope{Tenant: b.ID().Tenant, UID: b.kb.UID()} }

// servingModel returns the name of the model that embeds queries.
func (b *base) servingModel() string { return b.cfg.Models.Of(b.kb).Name() }

func (b *base) permitKey() sched.PermitKey { return b.cfg.Permits.Key(b.ID().Tenant, b.Fence().Node) }

// isOpen reports whether the knowledge base exists and this activation may decide for it.
func (b *base) isOpen() bool { return b.CanDecide() && b.kb.Phase() == kb.PhaseActive }

// findDocument returns a document that exists and has not expired.
func (b *base) findDocument(id string) (*kb.Document, error) {
	d, err := b.kb.Find(id)
	if err == nil && b.kb.Documents.Expired(d, b.cfg.Now()) {
		return nil, kb.NoDocument(b.ID().ID, id)
	}
	return d, err
}

// askTenant calls the tenant's grain. It blocks, so it must run off the mailbox.
func (b *base) askTenant(m *nodev1.TenantCall) (*nodev1.TenantReply, error) {
	reply, refusal, err := b.cfg.AskTenant(context.Background(), b.ID().Tenant, m)
	return reply, cmp.Or(err, refusal)
}

// reply sends a result that is based on the decided state. It waits until everything decided so far is
// committed, so that no caller sees a change that could still be lost.
func (b *base) reply(c grain.Call, r *nodev1.KnowledgeBaseReply) {
	r.Revision = b.Head()
	b.AfterCommitted(grain.OrReply(c, func() { c.Reply(r, nil) }))
}

// readAsync replies with the result of a store read. The read runs off the mailbox, once everything decided
// so far is committed.
func (b *base) readAsync(c grain.Call, read func(context.Context, storeapi.Scope) (*nodev1.KnowledgeBaseReply, error)) {
	scope := b.scope()
	revision := b.Head()
	b.AfterCommitted(grain.OrReply(c, func() {
		go b.replyWith(c, func(ctx context.Context) (*nodev1.KnowledgeBaseReply, error) {
			r, err := read(ctx, scope)
			switch {
			case c.Context().Err() != nil:
				return nil, c.Context().Err()
			case errors.Is(err, grain.ErrChanged):
				return nil, grain.ChangedError()
			case err != nil:
				b.cfg.Logger.Warn("failed to read from the store", "grain", b.ID().String(), "error", err)
				return nil, grain.ReadError()
			}
			r.Revision = revision
			return r, nil
		})
	}))
}

// replyWith replies with the result of a read that runs off the mailbox, in the fair queue of its operation. If that
// queue is full, read is not called. A panic fails only this call.
func (b *base) replyWith(c grain.Call, read func(context.Context) (*nodev1.KnowledgeBaseReply, error)) {
	var reply *nodev1.KnowledgeBaseReply
	err := b.runQueued(c.Context(), c, func(ctx context.Context) (err error) {
		reply, err = grain.Guard(b.cfg.Logger, "read", func() (*nodev1.KnowledgeBaseReply, error) { return read(ctx) })
		return err
	})

	if err != nil {
		c.Reply(nil, err)
		return
	}
	c.Reply(reply, nil)
}
