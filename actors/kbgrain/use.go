package kbgrain

import (
	"context"
	"errors"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/internal/domain/journal"
	"granary.dev/granary/internal/domain/kb"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
)

// use tells what the knowledge base uses of its tenant's limits.
func (g *kbGrain) use() *nodev1.Use {
	u := &nodev1.Use{Uid: g.kb.UID(), Documents: int64(g.kb.Len()), SourceBytes: g.kb.StoredBytes(), Granted: g.holds(),
		Deleting: g.kb.Phase() == kb.PhaseDeleting || g.kb.Phase() == kb.PhaseDeleted}
	if g.work != nil {
		u.Running = int64(len(g.work.children))
	}
	return u
}

func useReply(u *nodev1.Use) *nodev1.KnowledgeBaseReply {
	return &nodev1.KnowledgeBaseReply{Result: &nodev1.KnowledgeBaseReply_Use{Use: u}}
}

// getUse answers with the counters, or with a recount: the journal is folded again, and
// the store asked for the bytes of every document it tells of.
func (g *kbGrain) getUse(c grain.Call, q *nodev1.GetUse) {
	if !q.GetRecount() {
		g.answer(c, useReply(g.use()))
		return
	}
	if !g.AllCommitted() {
		g.AfterCommitted(grain.OrReply(c, func() { g.getUse(c, q) }))
		return
	}
	u, head := g.use(), g.Committed()
	if !g.Owned() {
		c.Reply(useReply(u), nil)
		return
	}
	ctx := context.WithoutCancel(c.Context())
	go func() {
		ctx, cancel := context.WithTimeout(ctx, grain.RecountTimeout)
		defer cancel()
		if err := g.countAnew(ctx, head, u); err != nil {
			g.Log().Warn("not recounted", "error", err)
			c.Reply(nil, grain.ReadError())
			return
		}
		c.Reply(useReply(u), nil)
	}()
}

// countAnew runs beside the mailbox.
func (g *kbGrain) countAnew(ctx context.Context, head int64, u *nodev1.Use) error {
	s, err := g.StateAt(ctx, head)
	if err != nil {
		return err
	}
	for d := range s.(kbState).All {
		u.DocumentsCounted++
		if err := g.countSources(ctx, d, u); err != nil {
			return err
		}
	}
	return nil
}

func (g *kbGrain) countSources(ctx context.Context, d *kb.Document, u *nodev1.Use) error {
	for _, s := range append(d.FormerSources(), d.Source) {
		if s.Blob == "" || s.File != "" {
			continue // a URL not fetched yet, or a file that the tenant counts
		}
		r, info, err := g.cfg.Blobs.OpenBlob(ctx, g.ID().Tenant, s.Blob)
		switch {
		case errors.Is(err, journal.ErrNotFound) && d.State == kb.StateDeleting:
			u.SourceBytesCounted += s.Size // counts until its erasure is committed
		case errors.Is(err, journal.ErrNotFound):
			u.BlobsMissing++
		case err != nil:
			return err
		default:
			_ = r.Close()
			u.SourceBytesCounted += info.Size
		}
	}
	return nil
}
