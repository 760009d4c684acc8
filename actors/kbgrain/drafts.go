package kbgrain

import (
	"context"

	"granary.dev/granary/actors/drafts"
	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/internal/domain/kb"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// Drafts are no part of a knowledge base's state: they lie on the shelf, and what is done
// with them is done beside the mailbox, on the node that has the knowledge base. Only a
// commit is a decision of the knowledge base.

// serveDraft carries out what concerns drafts, but for their commit.
func (g *kbGrain) serveDraft(c grain.Call, m *nodev1.KnowledgeBaseCall) {
	if err := g.kb.Exists(); err != nil {
		g.answer(c, wire.ErrorReply(err))
		return
	}
	if g.deferUntilCreated(func() { g.serveDraft(c, m) }, c) {
		return
	}
	g.withSettings(grain.OrReply(c, func() {
		switch op := m.GetOperation().(type) {
		case *nodev1.KnowledgeBaseCall_GetDraft:
			g.atDesk(c, func(ctx context.Context, d *drafts.Manager) (*nodev1.KnowledgeBaseReply, error) {
				return d.Get(ctx, op.GetDraft)
			}, nil)
		case *nodev1.KnowledgeBaseCall_ListDrafts:
			g.atDesk(c, func(ctx context.Context, d *drafts.Manager) (*nodev1.KnowledgeBaseReply, error) { return d.List(ctx) }, nil)
		case *nodev1.KnowledgeBaseCall_RemoveDraftSource:
			g.atDesk(c, func(ctx context.Context, d *drafts.Manager) (*nodev1.KnowledgeBaseReply, error) {
				return d.Remove(ctx, op.RemoveDraftSource)
			}, nil)
		case *nodev1.KnowledgeBaseCall_DeleteDraft:
			g.atDesk(c, func(ctx context.Context, d *drafts.Manager) (*nodev1.KnowledgeBaseReply, error) {
				return d.Discard(ctx, op.DeleteDraft)
			}, nil)
		default:
			g.whenUnlocked(m, grain.OrReply(c, func() {
				if err := g.admits(m); err != nil {
					g.answer(c, wire.ErrorReply(err))
					return
				}
				g.addToDraft(c, m)
			}))
		}
	}))
}

// addToDraft carries out what a tenant that is not active may not do. There are no drafts
// while a node of the first release may have the knowledge base next.
func (g *kbGrain) addToDraft(c grain.Call, m *nodev1.KnowledgeBaseCall) {
	if !g.cfg.Upgraded() {
		g.answer(c, wire.ErrorReply(kb.UpgradeUnfinished()))
		return
	}
	switch op := m.GetOperation().(type) {
	case *nodev1.KnowledgeBaseCall_CreateDraft:
		h := m.GetHeader()
		g.atDesk(c, func(ctx context.Context, d *drafts.Manager) (*nodev1.KnowledgeBaseReply, error) {
			return d.Create(ctx, op.CreateDraft, h.GetPrincipal(), h.GetIdempotencyKey())
		}, nil)
	case *nodev1.KnowledgeBaseCall_AddDraftSource:
		q, err := g.addRequest(op.AddDraftSource.GetSpec(), op.AddDraftSource.GetSource())
		var s *kb.DraftSource
		if err == nil {
			s, err = kb.NewDraftSource(q)
		}
		if err != nil {
			g.answer(c, wire.ErrorReply(err))
			return
		}
		room := q.Limits.StorageBytes
		g.atDesk(c, func(ctx context.Context, d *drafts.Manager) (*nodev1.KnowledgeBaseReply, error) {
			return d.Add(ctx, drafts.ID(op.AddDraftSource.GetParent()), s, room)
		}, nil)
	case *nodev1.KnowledgeBaseCall_PreviewDraft:
		r, err := g.newReader(op.PreviewDraft.GetChunking())
		if err != nil {
			g.answer(c, wire.ErrorReply(err))
			return
		}
		g.atDesk(c, func(ctx context.Context, _ *drafts.Manager) (*nodev1.KnowledgeBaseReply, error) {
			return r.Preview(ctx, op.PreviewDraft)
		}, r.Finish)
	case *nodev1.KnowledgeBaseCall_EstimateDraft:
		r, err := g.newReader(op.EstimateDraft.GetChunking())
		if err != nil {
			g.answer(c, wire.ErrorReply(err))
			return
		}
		g.atDesk(c, func(ctx context.Context, _ *drafts.Manager) (*nodev1.KnowledgeBaseReply, error) {
			return r.Estimate(ctx, op.EstimateDraft)
		}, r.Finish)
	}
}

// atDesk runs work on drafts beside the mailbox and answers with what it gives. The knowledge
// base does not leave for being idle until rest (nil: nothing) is done too, and an erasure
// waits for both.
func (g *kbGrain) atDesk(c grain.Call, work func(context.Context, *drafts.Manager) (*nodev1.KnowledgeBaseReply, error), rest func()) {
	w, d, revision := g.ensureWork(), g.openDesk(), g.Committed()
	w.background++
	ended := g.cfg.Pipeline.Runs.Begin(g.scope(), "drafts")
	go func() {
		defer g.Tell(&backgroundMsg{of: w, done: func() {
			w.background--
			g.clearDesk(d)
		}})
		defer ended()
		ctx, cancel := d.WithCaller(c.Context())
		defer cancel()
		r, err := d.Guard(func() (*nodev1.KnowledgeBaseReply, error) { return work(ctx, d) })
		if r, err = d.ReplyFor(c, r, err); r != nil {
			r.Revision = revision
		}
		c.Reply(r, err)
		if rest != nil {
			rest()
		}
	}()
}

// openDesk gives the desk of this activation.
func (g *kbGrain) openDesk() *drafts.Manager {
	w := g.ensureWork()
	if w.desk == nil || w.desk.Context().Err() != nil {
		w.desk = drafts.NewManager(w.ctx, g.cfg.Drafts, g.ID(), g.scope())
	}
	return w.desk
}

// closeDesk ends all work on drafts: who waits for it hears that the knowledge base moves,
// or finds it gone.
func (g *kbGrain) closeDesk() {
	if g.work != nil && g.work.desk != nil {
		g.work.desk.Close()
	}
}

// clearDesk removes blobs that drafts have no use for any more. A document may have claimed
// one whose draft outlived its commit.
func (g *kbGrain) clearDesk(d *drafts.Manager) {
	gone := d.TakeGarbage()
	if len(gone) == 0 || g.Err() != nil || !g.Active() {
		return
	}
	scope := g.scope()
	garbage := kb.Garbage{Blobs: g.unneeded(gone)}
	g.inBackground(func(ctx context.Context) error { return g.remove(ctx, scope, garbage) }, func(err error) {
		if err != nil {
			g.Log().Warn("blobs of a draft not deleted, they are collected later", "error", err)
		}
	})
}

// newReader returns a reader of drafts that has the current settings, and chunking settings to try.
func (g *kbGrain) newReader(c *granaryv1.ChunkingConfig) (*drafts.Reader, error) {
	tried, err := g.chunkingOverride(c)
	if err != nil {
		return nil, err
	}
	o := drafts.ReaderOptions{Model: g.cfg.Models.Of(g.kb), PermitKey: g.placeKey(), MaxRuns: g.mostRuns(),
		MaxSlots: int(g.work.settings.limits.ConcurrentProcessing), Resolve: g.settled(), Judge: g.newDraftJudge()}
	if tried != nil {
		o.Chunking = *tried
	}
	return g.openDesk().NewReader(o), nil
}

// newDraftJudge returns a function that runs judgeDraft on the mailbox, from any goroutine.
func (g *kbGrain) newDraftJudge() func(context.Context, []*kb.DraftSource) (*drafts.Judgement, error) {
	w := g.ensureWork()
	return func(ctx context.Context, sources []*kb.DraftSource) (*drafts.Judgement, error) {
		var j *drafts.Judgement
		done := make(chan error, 1)
		g.Tell(&backgroundMsg{of: w, done: func() {
			var err error
			j, err = g.judgeDraft(sources)
			done <- err
		}})
		select {
		case err := <-done:
			return j, err
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}
