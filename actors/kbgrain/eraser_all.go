package kbgrain

import (
	"context"

	"granary.dev/granary/actors/drafts"
	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/ingest"
	"granary.dev/granary/actors/internal/storeio"
	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
)

// dropIndex frees the index of a deleted knowledge base, and counts its chunks for the receipt.
func (e *eraser) dropIndex() {
	if e.index.Loaded() {
		e.droppedChunks = e.kb.Documents.Chunks()
	}
	e.index.Drop()
}

// eraseAll takes the next step in erasing the knowledge base: commit the counts, remove the bulk data and commit
// that, or erase the journal and write the receipt. It also completes the erasures of deleted documents.
func (e *eraser) eraseAll() {
	e.queue, e.counted = nil, nil
	if e.index.InterruptSave() {
		e.tasks.after(snapshotPoll, e.eraseAll)
		return
	}
	switch {
	case e.kb.Phase() == kb.PhaseDeleted:
		e.eraseJournal()
	case e.kb.Erasure() == nil || e.kb.Erasure().Counts == nil:
		e.countPending(e.pendingDocuments(), e.countAll)
	default:
		e.removeAll()
	}
}

func (e *eraser) countAll() {
	scope, uid := e.scope(), e.kb.UID()
	ev := &kb.Erasing{Counts: kb.ErasureCounts{
		KnowledgeBases: 1,
		Documents:      int64(e.kb.Documents.Len()),
		CachedChunks:   e.droppedChunks,
	}}
	e.tasks.run(func(ctx context.Context) error {
		if err := e.cfg.Pipeline.Runs.Wait(ctx, ingest.MatchScope(scope)); err != nil {
			return err
		}
		blobs, err := e.collector.listSources(ctx)
		if err != nil {
			return err
		}
		rows, err := e.cfg.Chunks.CountScope(ctx, scope)
		ev.Counts.Chunks = int64(rows.Chunks)
		ev.Counts.Vectors = int64(rows.Vectors)
		ev.Counts.Blobs = int64(len(blobs))
		return err
	}, func(err error) {
		switch {
		case err != nil:
			e.tasks.retryCleanup("failed to count the knowledge base's data; will retry", err, e.eraseAll)
		case e.isDeleting(uid):
			e.host.record([]kb.Event{ev}, func(err error) {
				if err == nil {
					e.eraseAll()
				}
			})
		}
	})
}

func (e *eraser) removeAll() {
	uid := e.kb.UID()
	e.tasks.run(e.newRemoval(), func(err error) {
		if err != nil {
			e.tasks.retryCleanup("knowledge base not erased yet; will retry", err, e.eraseAll)
			return
		}
		e.quota.forgetGrant()
		e.replicas.whenApplied(e.Committed(), func() {
			if e.isDeleting(uid) {
				e.issuePendingReceipts(e.pendingDocuments(), func() { e.recordDeleted(uid) })
			}
		})
	})
}

// isDeleting reports whether an incarnation is deleted, and still has its state.
func (e *eraser) isDeleting(uid string) bool {
	return e.kb.Phase() == kb.PhaseDeleting && e.kb.UID() == uid
}

// recordDeleted commits the end of an incarnation, and then erases its journal.
func (e *eraser) recordDeleted(uid string) {
	if !e.isDeleting(uid) {
		return
	}
	e.host.recordWith([]kb.Event{e.deletedEvent(uid)}, func(w *grain.Write) {
		w.Wakeups = []storeapi.Wakeup{{Key: storeapi.WakeErasing, Due: e.cfg.Now().Add(grain.WakeAfter)}}
	}, func(err error) {
		if err == nil {
			e.eraseJournal()
		}
	})
}

// newRemoval returns a task that removes everything except the journal.
func (e *eraser) newRemoval() func(context.Context) error {
	scope, fence, statement := e.scope(), e.Fence(), e.quota.finalStatement()
	external, activatedAt, searches := e.kb.Generations.UsesVectorStore(), e.activatedAt, e.searchLog.detach()
	deletedBy := e.registrar.deletedBy()

	// Unrecorded vectors are found by counting them, which a second attempt could not do any more.
	filled := storeio.Filled{Collections: storeio.FilledByAll(&e.kb.Generations).Collections}

	return func(ctx context.Context) error {
		if err := e.cfg.Pipeline.Runs.Wait(ctx, ingest.MatchScope(scope)); err != nil {
			return err
		}
		if _, _, err := e.cfg.Chunks.DeleteScope(ctx, scope); err != nil {
			return err
		}
		if external {
			if err := e.erasePoints(ctx, scope, activatedAt, filled, nil); err != nil {
				return err
			}
		}
		// The store's list also has sources that no document refers to: those held by an export or left by a crash.
		blobs, err := e.collector.listSources(ctx)
		if err == nil {
			err = e.cfg.VerifyFence(ctx, fence) // otherwise the list may include the next owner's sources
		}
		if err != nil {
			return err
		}
		if err := e.collector.remove(ctx, scope, kb.Garbage{Blobs: blobs}); err != nil {
			return err
		}
		if err := searches.Erase(ctx); err != nil {
			return err
		}
		if err := e.eraseAnswers(ctx, scope.Tenant, wire.KBName(fence.Identity.ID)); err != nil {
			return err
		}
		if err := drafts.EraseAll(ctx, e.cfg.Drafts, e.ID(), scope); err != nil {
			return err
		}
		// The erasure of the journal would delete all blocks in one commit, for which other tenants would wait.
		if err := e.cfg.Store.DeleteIndexBlocks(ctx, fence, ""); err != nil {
			return err
		}
		if err := e.cfg.Store.PurgeDeleted(ctx, fence.Identity); err != nil {
			return err
		}
		// The name can be reused only after the tenant has dropped its list entry and its storage grant.
		if err := e.registrar.removeEntry(scope.UID, deletedBy); err != nil {
			return err
		}
		_, err = e.quota.send(statement)
		return err
	}
}

// deletedEvent returns the event that ends the incarnation. It names the receipt that will be written.
func (e *eraser) deletedEvent(uid string) *kb.Deleted {
	if e.kb.Erasure() == nil {
		return &kb.Deleted{}
	}
	return &kb.Deleted{Receipt: kb.ReceiptPrefix + kb.ReceiptID(e.ID().Tenant, uid, "", e.kb.Erasure().Seq)}
}

// eraseJournal removes the events of the deleted incarnation and then writes the receipt. Epochs and sequence
// numbers continue for the next incarnation of the name.
func (e *eraser) eraseJournal() {
	if !e.AllCommitted() {
		e.AfterCommitted(func(err error) {
			if err == nil {
				e.eraseJournal()
			}
		})
		return
	}
	fence, snap := e.Fence(), e.SnapshotPosition()
	seq := snap.Seq
	blank := kb.New(e.ID().ID)
	blank.ResetTo(seq)
	deleted, free := e.kb.Freeze(), blank.Freeze()
	receipts, err := e.finalReceipts()
	if err != nil {
		e.Log().Error("failed to sign the erasure receipt", "error", err)
	}
	save := func(ctx context.Context, encode func() ([]byte, error), empty bool) error {
		state, err := encode()
		if err != nil {
			return err
		}
		return e.cfg.Store.SaveSnapshot(ctx, fence, storeapi.Snapshot{
			Seq:   seq,
			State: state,
			Hash:  snap.Hash,
			Blank: empty,
		})
	}
	e.tasks.run(func(ctx context.Context) error {
		// A snapshot at the head replaces the events. It says "deleted" until they are gone, so that an
		// owner who takes over in between erases them again and never shows them to the next incarnation.
		if err := save(ctx, deleted, false); err != nil {
			return err
		}
		if err := e.cfg.Store.Erase(ctx, fence); err != nil {
			return err
		}
		if err := e.cfg.Store.Append(ctx, fence, storeapi.Batch{Head: seq, AddReceipts: receipts}); err != nil {
			return err
		}
		if err := save(ctx, free, true); err != nil {
			return err
		}
		return e.cfg.Store.Append(ctx, fence, storeapi.Batch{Head: seq, ClearWakeups: []string{storeapi.WakeErasing}})
	}, func(err error) {
		if err != nil {
			e.tasks.retryCleanup("journal not erased yet; will retry", err, e.eraseJournal)
			return
		}
		if len(receipts) > 0 {
			e.cfg.counts.erasedKnowledgeBases.Add(1)
		}
		e.kb.ResetTo(e.kb.Revision())
		e.notifier.reset()
		e.MarkJournalErased(seq)
	})
}

// finalReceipts returns the receipt of the knowledge base, or none if it was written already.
func (e *eraser) finalReceipts() ([]storeapi.Receipt, error) {
	if e.kb.Erasure() == nil || e.kb.UID() == "" {
		return nil, nil
	}
	p, err := e.signReceipt(wire.KBName(e.ID().ID), "", e.kb.Erasure())
	if err != nil {
		return nil, err
	}
	return []storeapi.Receipt{p}, nil
}

// clearWakeup removes the wake-up row that a finished erasure left. The grain must be owned, with no commit pending.
func (e *eraser) clearWakeup() {
	fence, head := e.Fence(), e.Committed()
	e.tasks.run(func(ctx context.Context) error {
		return e.cfg.Store.Append(ctx, fence, storeapi.Batch{Head: head, ClearWakeups: []string{storeapi.WakeErasing}})
	}, func(err error) {
		if err != nil {
			e.Log().Warn("failed to clear the wake-up of a finished erasure", "error", err)
		}
	})
}
