package kbgrain

import (
	"context"

	"granary.dev/granary/actors/drafts"
	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/ingest"
	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/internal/domain/journal"
	"granary.dev/granary/internal/domain/kb"
)

// eraseAll finishes the deletion of the knowledge base: what there is is counted
// and that committed, then bulk data goes, then comes the event that says so, then
// the journal goes and the receipt is written. Each step is repeated by the next
// activation if this one ends between two.
func (g *kbGrain) eraseAll() {
	switch {
	case g.kb.Phase() == kb.PhaseDeleted:
		g.eraseJournal()
	case g.kb.Erasure() == nil || g.kb.Erasure().Counts == nil:
		g.countAll()
	default:
		g.removeAll()
	}
}

func (g *kbGrain) countAll() {
	scope, uid := g.scope(), g.kb.UID()
	e := &kb.Erasing{Counts: kb.ErasureCounts{KnowledgeBases: 1, Documents: int64(g.kb.Len()), CachedChunks: g.ensureWork().dropped}}
	g.inBackground(func(ctx context.Context) error {
		if err := g.cfg.Pipeline.Runs.Wait(ctx, ingest.OfScope(scope)); err != nil {
			return err
		}
		blobs, err := g.claimed(ctx)
		if err != nil {
			return err
		}
		chunks, vectors, err := g.cfg.Chunks.CountAttempts(ctx, scope, nil)
		e.Counts.Chunks, e.Counts.Vectors, e.Counts.Blobs = int64(chunks), int64(vectors), int64(len(blobs))
		return err
	}, func(err error) {
		switch {
		case err != nil:
			g.again("knowledge base not counted yet", err, g.eraseAll)
		case g.kb.Phase() == kb.PhaseDeleting && g.kb.UID() == uid:
			g.record([]kb.Event{e}, func(err error) {
				if err == nil {
					g.eraseAll()
				}
			})
		}
	})
}

func (g *kbGrain) removeAll() {
	scope, uid, fence, word := g.scope(), g.kb.UID(), g.Fence(), g.storageWord()
	outside, since, searches := g.kb.Outside(), g.since, g.endSearchLog()
	word.Held, word.Used = 0, 0
	g.inBackground(func(ctx context.Context) error {
		if err := g.cfg.Pipeline.Runs.Wait(ctx, ingest.OfScope(scope)); err != nil {
			return err
		}
		if _, _, err := g.cfg.Chunks.DeleteScope(ctx, scope); err != nil {
			return err
		}
		if outside {
			if err := g.erasePoints(ctx, scope, since, nil); err != nil {
				return err
			}
		}
		// All that the store has of it, whatever the documents refer to: former sources
		// that an export held, or that a crash left, are among them.
		blobs, err := g.claimed(ctx)
		if err == nil && !g.cfg.SingleNode {
			err = g.cfg.Store.Verify(ctx, fence) // else there may be a successor's
		}
		if err != nil {
			return err
		}
		if err := g.remove(ctx, scope, kb.Garbage{Blobs: blobs}); err != nil {
			return err
		}
		if err := searches.Erase(ctx); err != nil {
			return err
		}
		if err := drafts.EraseAll(ctx, g.cfg.Drafts, g.ID(), scope); err != nil {
			return err
		}
		// The name becomes free only when the list is free of it, and its bytes are too.
		if err := g.unlist(uid); err != nil {
			return err
		}
		return g.returnStorage(word)
	}, func(err error) {
		if err != nil {
			g.again("knowledge base not erased yet", err, g.eraseAll)
			return
		}
		g.storage.known = false
		if g.kb.Phase() == kb.PhaseDeleting && g.kb.UID() == uid {
			g.recordWith([]kb.Event{g.deleted(uid)}, func(w *grain.Write) {
				w.Wakeups = []journal.Wakeup{{Key: journal.WakeErasing, Due: g.cfg.Now().Add(grain.WakeAfter)}}
			}, func(err error) {
				if err == nil {
					g.eraseJournal()
				}
			})
		}
	})
}

// deleted is the event that ends the incarnation, with the name its receipt will have.
func (g *kbGrain) deleted(uid string) *kb.Deleted {
	if g.kb.Erasure() == nil {
		return &kb.Deleted{}
	}
	return &kb.Deleted{Receipt: kb.ReceiptPrefix + kb.ReceiptID(g.ID().Tenant, uid, "", g.kb.Erasure().Seq)}
}

// eraseJournal removes what the journal told of the deleted incarnation, and then
// proves it. The name keeps its epochs and its sequence numbers.
func (g *kbGrain) eraseJournal() {
	if !g.AllCommitted() {
		g.AfterCommitted(func(err error) {
			if err == nil {
				g.eraseJournal()
			}
		})
		return
	}
	fence, snap := g.Fence(), g.SnapshotPosition()
	seq := snap.Seq
	blank := kb.New(g.ID().ID)
	blank.ResetTo(seq)
	deleted, free := g.kb.Freeze(), blank.Freeze()
	proofs, err := g.proofOfAll()
	if err != nil {
		g.Log().Error("receipt not signed", "error", err)
	}
	save := func(ctx context.Context, encode func() ([]byte, error), empty bool) error {
		state, err := encode()
		if err != nil {
			return err
		}
		return g.cfg.Store.SaveSnapshot(ctx, fence, journal.Snapshot{Seq: seq, State: state, Hash: snap.Hash, Blank: empty})
	}
	g.inBackground(func(ctx context.Context) error {
		// With a snapshot at the head the events before are not needed. It says
		// "deleted" until they are gone, so that whoever takes over in between
		// erases them again instead of showing them to the next incarnation.
		if err := save(ctx, deleted, false); err != nil {
			return err
		}
		if err := g.cfg.Store.Erase(ctx, fence); err != nil {
			return err
		}
		if err := g.cfg.Store.Append(ctx, fence, journal.Batch{Head: seq, AddReceipts: proofs}); err != nil {
			return err
		}
		if err := save(ctx, free, true); err != nil {
			return err
		}
		return g.cfg.Store.Append(ctx, fence, journal.Batch{Head: seq, ClearWakeups: []string{journal.WakeErasing}})
	}, func(err error) {
		if err != nil {
			g.again("journal not erased yet", err, g.eraseJournal)
			return
		}
		if len(proofs) > 0 {
			g.cfg.counts.erasedKnowledgeBases.Add(1)
		}
		g.kb.ResetTo(g.kb.Revision())
		g.report = report{}
		g.MarkJournalErased(seq)
	})
}

// proofOfAll is the receipt of the whole; none when that is behind it already.
func (g *kbGrain) proofOfAll() ([]journal.Receipt, error) {
	if g.kb.Erasure() == nil || g.kb.UID() == "" {
		return nil, nil
	}
	p, err := g.proof(wire.KBName(g.ID().ID), "", g.kb.Erasure())
	if err != nil {
		return nil, err
	}
	return []journal.Receipt{p}, nil
}

// erasureOver takes the row away that an erasure left which is over.
func (g *kbGrain) erasureOver() {
	if !g.Owned() || !g.AllCommitted() {
		return // it is due again
	}
	fence, head := g.Fence(), g.Committed()
	g.inBackground(func(ctx context.Context) error {
		return g.cfg.Store.Append(ctx, fence, journal.Batch{Head: head, ClearWakeups: []string{journal.WakeErasing}})
	}, func(err error) {
		if err != nil {
			g.Log().Warn("the wake-up of an erasure that is over stays", "error", err)
		}
	})
}
