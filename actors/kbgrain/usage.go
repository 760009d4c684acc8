package kbgrain

import (
	"context"
	"errors"
	"time"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
)

// addUsage adds a write's contribution to the daily totals for reporting and billing, which are stored in the
// same commit. before and after describe the initial load of the knowledge base around the write.
func addUsage(w *grain.Write, before, after kb.InitialLoad) {
	add := func(at time.Time, u storeapi.Usage) {
		w.Usage = storeapi.AddUsage(w.Usage, storeapi.DayUsage{Day: storeapi.DayOf(at), Usage: u})
	}
	for _, e := range w.Effects {
		at := w.Events[0].Time // the same for all events of a write
		switch ev := e.Event.(type) {
		case *kb.Created:
			add(at, storeapi.Usage{KnowledgeBases: 1})
		case *kb.FeedbackGiven:
			if ev.At.IsZero() { // imported feedback was counted where it was given
				add(at, storeapi.Usage{Ratings: 1, RatingSum: int64(ev.Rating)})
			}
		case *kb.DocumentIndexed:
			if e.After != nil && !e.After.Renewed {
				add(at, storeapi.Usage{Documents: 1, DocumentMillis: max(0, at.Sub(e.After.VersionAt).Milliseconds())})
			}
		}
	}
	if before.Began.IsZero() && !after.Began.IsZero() {
		add(after.Began, storeapi.Usage{Begun: 1})
	}
	if !before.Done() && after.Done() { // counted on the day it began, like Begun, so that the two give a ratio
		w.InitialLoad = after.Ended.Sub(after.Began)
		add(after.Began, storeapi.Usage{Filled: 1, FillMillis: w.InitialLoad.Milliseconds()})
	}
}

// billedStorage is what usage reports show of a knowledge base's storage. A write that changes it commits the bytes.
// That includes the creation, so only knowledge bases of earlier releases need [recordStorage].
type billedStorage struct {
	exists bool
	bytes  int64
}

// billedStorageOf ends the storage when the deletion is requested, however long the erasure takes.
func billedStorageOf(k *kb.KB) billedStorage {
	if k.Phase() != kb.PhaseActive {
		return billedStorage{}
	}
	return billedStorage{exists: true, bytes: k.StoredBytes()}
}

// recordStorage commits the stored bytes without waiting for a write that changes them.
func recordStorage(g *kbGrain, c grain.Call, _ *nodev1.KnowledgeBaseCall) {
	stored := billedStorageOf(g.kb)
	if !stored.exists {
		g.reply(c, wire.DoneReply())
		return
	}
	g.CommitStoredBytes(stored.bytes, grain.OrReply(c, func() { c.Reply(wire.DoneReply(), nil) }))
}

// quotaUse returns what the knowledge base uses of its tenant's quotas.
func (g *kbGrain) quotaUse(m *nodev1.KnowledgeBaseCall) *nodev1.Use {
	u := &nodev1.Use{
		Uid:         g.kb.UID(),
		Documents:   int64(g.kb.Documents.Len()),
		SourceBytes: g.kb.StoredBytes(),
		Granted:     g.grant.limit(g.kb),
		Deleting:    g.kb.Phase() == kb.PhaseDeleting || g.kb.Phase() == kb.PhaseDeleted,
	}
	if g.work != nil {
		u.Running = int64(g.work.runner.running())
	}
	if m.GetGetUse().GetCountOutdated() {
		u.OutdatedDocuments = g.readerStatus().GetOutdatedCount()
	}
	g.countHidden(m.GetGetUse().GetCaller(), u)
	return u
}

func useReply(u *nodev1.Use) *nodev1.KnowledgeBaseReply {
	return &nodev1.KnowledgeBaseReply{Result: &nodev1.KnowledgeBaseReply_Use{Use: u}}
}

// getUse replies with the counters. For a recount it also replays the journal and asks the store for the size
// of every source.
func (g *kbGrain) getUse(c grain.Call, m *nodev1.KnowledgeBaseCall) {
	if !m.GetGetUse().GetRecount() {
		g.reply(c, useReply(g.quotaUse(m)))
		return
	}
	if !g.AllCommitted() {
		g.AfterCommitted(grain.OrReply(c, func() { g.getUse(c, m) }))
		return
	}
	u, head := g.quotaUse(m), g.Committed()
	if !g.Owned() {
		c.Reply(useReply(u), nil)
		return
	}
	ctx := context.WithoutCancel(c.Context())
	go func() {
		ctx, cancel := context.WithTimeout(ctx, grain.RecountTimeout)
		defer cancel()
		if err := g.recount(ctx, head, u); err != nil {
			g.Log().Warn("failed to recount usage", "error", err)
			c.Reply(nil, grain.ReadError())
			return
		}
		c.Reply(useReply(u), nil)
	}()
}

// recount runs off the mailbox.
func (b *base) recount(ctx context.Context, head int64, u *nodev1.Use) error {
	s, err := b.StateAt(ctx, head)
	if err != nil {
		return err
	}
	for d := range s.(kbState).Documents.All {
		u.DocumentsCounted++
		if err := b.countSources(ctx, d, u); err != nil {
			return err
		}
	}
	return nil
}

func (b *base) countSources(ctx context.Context, d *kb.Document, u *nodev1.Use) error {
	for _, s := range append(d.FormerSources(), d.Source) {
		if s.Blob == "" || s.File != "" {
			continue // a URL that is not fetched yet, or a file that the tenant counts
		}
		r, info, err := b.cfg.Blobs.OpenBlob(ctx, b.ID().Tenant, s.Blob)
		switch {
		case errors.Is(err, storeapi.ErrNotFound) && d.State == kb.StateDeleting:
			u.SourceBytesCounted += s.Size // counts until its erasure is committed
		case errors.Is(err, storeapi.ErrNotFound):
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
