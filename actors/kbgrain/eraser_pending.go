package kbgrain

import (
	"context"
	"slices"

	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/internal/domain/kb"
)

// A knowledge base can be deleted while deleted documents still wait for their erasure. Their data is then removed with
// all the rest, and each gets its own receipt before the journal is erased. A restore relies on that: at any time, a
// deletion is in the journal or has a receipt.

// pendingDocuments returns the documents that are deleted and not yet erased.
func (e *eraser) pendingDocuments() []*kb.Document {
	return slices.Collect(e.kb.Documents.Where(func(d *kb.Document) bool { return d.State == kb.StateDeleting }))
}

// countPending commits the counts that the documents lack, a batch at a time, and then calls next.
func (e *eraser) countPending(docs []*kb.Document, next func()) {
	if len(docs) == 0 {
		next()
		return
	}

	scope, n := e.scope(), min(len(docs), eraseBatch)
	var events []kb.Event
	e.tasks.run(func(ctx context.Context) (err error) {
		events, err = e.countDocuments(ctx, scope, docs[:n], nil)
		return err
	}, func(err error) {
		switch {
		case err != nil:
			e.tasks.retryCleanup("failed to count the documents to erase; will retry", err, e.eraseAll)
		case !e.isDeleting(scope.UID):
		case len(events) == 0:
			e.countPending(docs[n:], next)
		default:
			e.host.record(events, func(err error) {
				if err == nil {
					e.countPending(docs[n:], next)
				}
			})
		}
	})
}

// issuePendingReceipts commits the receipts of documents whose data is removed, a batch at a time, and then calls next.
// The commits need no events: after a crash the receipts are issued again, and the store keeps the first.
func (e *eraser) issuePendingReceipts(docs []*kb.Document, next func()) {
	if len(docs) == 0 {
		next()
		return
	}

	w, err := e.EnqueueCounters(nil)
	if err != nil {
		return // the activation has ended, and the next one resumes the erasure
	}

	n := min(len(docs), eraseBatch)
	for _, d := range docs[:n] {
		receipt, err := e.signReceipt(wire.DocumentName(e.ID().ID, d.ID), d.ID, new(d.Deletion()))
		if err != nil {
			e.Log().Error("failed to sign the erasure receipt", "document", d.ID, "error", err)
			continue
		}
		w.Receipts = append(w.Receipts, receipt)
	}

	w.Done = func(err error) {
		if err == nil {
			e.cfg.counts.erasedDocuments.Add(int64(n))
			e.issuePendingReceipts(docs[n:], next)
		}
	}
	e.Flush()
}
