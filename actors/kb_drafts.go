package actors

import (
	"context"
	"errors"
	"runtime/debug"
	"time"

	"granary.dev/granary/internal/domain/journal"
	"granary.dev/granary/internal/domain/kb"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
)

// Drafts are no part of a knowledge base's state: they lie on the shelf, and what is done
// with them is done beside the mailbox, on the node that has the knowledge base. Only a
// commit is a decision of the knowledge base.

// serveDraft carries out what concerns drafts, but for their commit.
func (g *kbGrain) serveDraft(c call, m *nodev1.KnowledgeBaseCall) {
	if err := g.kb.Exists(); err != nil {
		g.answer(c, errorReply(err))
		return
	}
	if g.unborn(func() { g.serveDraft(c, m) }, c) {
		return
	}
	g.withSettings(orReply(c, func() {
		switch op := m.GetOperation().(type) {
		case *nodev1.KnowledgeBaseCall_GetDraft:
			g.atDesk(c, func(ctx context.Context, d *desk) (*nodev1.KnowledgeBaseReply, error) { return d.get(ctx, op.GetDraft) }, nil)
		case *nodev1.KnowledgeBaseCall_ListDrafts:
			g.atDesk(c, func(ctx context.Context, d *desk) (*nodev1.KnowledgeBaseReply, error) { return d.list(ctx) }, nil)
		case *nodev1.KnowledgeBaseCall_RemoveDraftSource:
			g.atDesk(c, func(ctx context.Context, d *desk) (*nodev1.KnowledgeBaseReply, error) {
				return d.remove(ctx, op.RemoveDraftSource)
			}, nil)
		case *nodev1.KnowledgeBaseCall_DeleteDraft:
			g.atDesk(c, func(ctx context.Context, d *desk) (*nodev1.KnowledgeBaseReply, error) {
				return d.discard(ctx, op.DeleteDraft)
			}, nil)
		default:
			g.whenUnlocked(m, orReply(c, func() {
				if err := g.admits(m); err != nil {
					g.answer(c, errorReply(err))
					return
				}
				g.addToDraft(c, m)
			}))
		}
	}))
}

// addToDraft carries out what a tenant that is not active may not do. There are no drafts
// while a node of the first release may have the knowledge base next.
func (g *kbGrain) addToDraft(c call, m *nodev1.KnowledgeBaseCall) {
	if !g.deps.newest() {
		g.answer(c, errorReply(kb.UpgradeUnfinished()))
		return
	}
	switch op := m.GetOperation().(type) {
	case *nodev1.KnowledgeBaseCall_CreateDraft:
		h := m.GetHeader()
		g.atDesk(c, func(ctx context.Context, d *desk) (*nodev1.KnowledgeBaseReply, error) {
			return d.create(ctx, op.CreateDraft, h.GetPrincipal(), h.GetIdempotencyKey())
		}, nil)
	case *nodev1.KnowledgeBaseCall_AddDraftSource:
		q, err := g.addRequest(op.AddDraftSource.GetSpec(), op.AddDraftSource.GetSource())
		var s *kb.DraftSource
		if err == nil {
			s, err = kb.NewDraftSource(q)
		}
		if err != nil {
			g.answer(c, errorReply(err))
			return
		}
		room := q.Limits.StorageBytes
		g.atDesk(c, func(ctx context.Context, d *desk) (*nodev1.KnowledgeBaseReply, error) {
			return d.add(ctx, draftID(op.AddDraftSource.GetParent()), s, room)
		}, nil)
	case *nodev1.KnowledgeBaseCall_PreviewDraft:
		r, err := g.newReader(op.PreviewDraft.GetChunking())
		if err != nil {
			g.answer(c, errorReply(err))
			return
		}
		g.atDesk(c, func(ctx context.Context, _ *desk) (*nodev1.KnowledgeBaseReply, error) {
			return r.preview(ctx, op.PreviewDraft)
		}, r.rest)
	case *nodev1.KnowledgeBaseCall_EstimateDraft:
		r, err := g.newReader(op.EstimateDraft.GetChunking())
		if err != nil {
			g.answer(c, errorReply(err))
			return
		}
		g.atDesk(c, func(ctx context.Context, _ *desk) (*nodev1.KnowledgeBaseReply, error) {
			return r.estimate(ctx, op.EstimateDraft)
		}, r.rest)
	}
}

// atDesk runs work on drafts beside the mailbox and answers with what it gives. The knowledge
// base does not leave for being idle until rest (nil: nothing) is done too, and an erasure
// waits for both.
func (g *kbGrain) atDesk(c call, work func(context.Context, *desk) (*nodev1.KnowledgeBaseReply, error), rest func()) {
	w, d, revision := g.busy(), g.openDesk(), g.committed
	w.background++
	ended := g.deps.runs.begin(d.scope, "drafts")
	go func() {
		defer g.tell(&backgroundMsg{of: w, done: func() {
			w.background--
			g.clearDesk(d)
		}})
		defer ended()
		ctx, cancel := d.asLongAs(c.Context())
		defer cancel()
		r, err := d.guard(func() (*nodev1.KnowledgeBaseReply, error) { return work(ctx, d) })
		if r, err = d.answer(c, r, err); r != nil {
			r.Revision = revision
		}
		c.Reply(r, err)
		if rest != nil {
			rest()
		}
	}()
}

// asLongAs gives a context that ends with the desk and with a caller's.
func (d *desk) asLongAs(caller context.Context) (context.Context, func()) {
	ctx, cancel := context.WithCancel(d.ctx)
	if end, ok := caller.Deadline(); ok {
		ctx, cancel = context.WithDeadline(d.ctx, end)
	}
	stop := context.AfterFunc(caller, cancel)
	return ctx, func() {
		stop()
		cancel()
	}
}

// openDesk gives the desk of this activation.
func (g *kbGrain) openDesk() *desk {
	w := g.busy()
	if w.desk == nil || w.desk.ctx.Err() != nil {
		w.desk = newDesk(w.ctx, g.deps, g.id, g.scope())
		w.desk.decide = func(f func(*kbGrain)) { g.tell(&backgroundMsg{of: w, done: func() { f(g) }}) }
	}
	return w.desk
}

// closeDesk ends all work on drafts: who waits for it hears that the knowledge base moves,
// or finds it gone.
func (g *kbGrain) closeDesk() {
	if g.work != nil && g.work.desk != nil {
		g.work.desk.end()
	}
}

// clearDesk removes blobs that drafts have no use for any more. A document may have claimed
// one whose draft outlived its commit.
func (g *kbGrain) clearDesk(d *desk) {
	gone := d.takeGarbage()
	if len(gone) == 0 || g.broken != nil || g.phase != phaseActive {
		return
	}
	scope := g.scope()
	garbage := kb.Garbage{Blobs: g.unneeded(gone)}
	g.inBackground(func(ctx context.Context) error { return g.remove(ctx, scope, garbage) }, func(err error) {
		if err != nil {
			g.log().Warn("blobs of a draft not deleted, they are collected later", "error", err)
		}
	})
}

// guard turns a panic into an error: it costs one call.
func (d *desk) guard(work func() (*nodev1.KnowledgeBaseReply, error)) (r *nodev1.KnowledgeBaseReply, err error) {
	defer func() {
		if p := recover(); p != nil {
			d.deps.Logger.Error("work on a draft crashed", "reason", p, "stack", string(debug.Stack()))
			r, err = nil, internalError()
		}
	}()
	return work()
}

// answer is what a caller hears of a result.
func (d *desk) answer(c call, r *nodev1.KnowledgeBaseReply, err error) (*nodev1.KnowledgeBaseReply, error) {
	_, told := errors.AsType[*kb.Error](err)
	switch {
	case err == nil:
		return r, nil
	case told && !isUnapplied(err):
		return errorReply(err), nil
	case c.Context().Err() != nil:
		return nil, c.Context().Err()
	case d.ctx.Err() != nil:
		return nil, movedError()
	case errors.Is(err, journal.ErrFull):
		return errorReply(kb.StoreFullError()), nil
	}
	d.deps.Logger.Warn("drafts cannot be read or written", "grain", d.id.String(), "error", err)
	return errorReply(kb.Errorf(kb.CodeUnavailable, kb.ReasonUnavailable, "drafts cannot be reached now; try again").After(time.Second)), nil
}

// eraseDrafts removes what a deleted knowledge base has on the shelf, and the sources of
// its drafts. It runs beside the mailbox, when nobody works at them any more.
func (g *kbGrain) eraseDrafts(ctx context.Context, scope journal.Scope) error {
	d := newDesk(ctx, g.deps, g.id, scope)
	defer d.end()
	ids, err := d.hold(ctx, "", time.Time{})
	for _, id := range ids {
		if err == nil {
			err = d.erase(ctx, id)
		}
	}
	return err
}
