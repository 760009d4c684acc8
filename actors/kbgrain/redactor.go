package kbgrain

import (
	"context"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/redaction"
	"granary.dev/granary/internal/domain/kb"
)

// redactor removes the names and metadata of deleted documents from the snapshot, the journal and the stored responses.
// It also keeps the journal's index up to date, which makes that cheap.
type redactor struct {
	part

	redacted map[int64]bool // by CreatedSeq: documents that only wait for the rest of their erasure
	indexed  int64          // the revision up to which the index is known to be complete
	indexing bool
}

// isPending reports whether a document's receipt has to wait for its redaction. While an upgrade can be rolled back,
// redactions are left to [redaction.Backfill].
func (r *redactor) isPending(d *kb.Document) bool {
	return !r.redacted[d.CreatedSeq] && r.cfg.Allows(kb.FeatureRedaction)
}

// forget is called when a document is erased.
func (r *redactor) forget(d *kb.Document) { delete(r.redacted, d.CreatedSeq) }

// redact redacts some documents that are being deleted, and calls done on the mailbox.
func (r *redactor) redact(docs []*kb.Document, done func(error)) {
	fence, first := r.Fence(), r.Head()
	deleted := make(redaction.Deletions, len(docs))
	for _, d := range docs {
		deleted[d.ID] = d.Deletion().Seq
		first = min(first, d.CreatedSeq)
	}

	finish := func(err error) {
		if err == nil {
			for _, d := range docs {
				r.redacted[d.CreatedSeq] = true
			}
		}
		done(err)
	}

	// The snapshot comes first, so that no later load starts from a half redacted history.
	r.replaceSnapshot(r.freeze(), func(err error) {
		if err != nil {
			done(err)
			return
		}
		r.tasks.run(
			func(ctx context.Context) error { return r.cfg.Redactor.Redact(ctx, fence, first, deleted) },
			finish,
		)
	})
}

// freeze returns the state, which says nothing about a document from its deletion on.
func (r *redactor) freeze() *grain.Frozen { return grain.FreezeKB(r.kb, r.cfg.Format(), false) }

func (r *redactor) replaceSnapshot(state *grain.Frozen, done func(error)) {
	r.tasks.begin()
	r.ReplaceSnapshot(r.tasks.ctx, state, func(err error) { r.tasks.finish(func() { done(err) }) })
}

// backfill serves [redaction.WakeBackfill].
func (r *redactor) backfill(c grain.Call) {
	reply := doneAt(r.Committed())
	switch {
	case !r.CanDecide():
		c.Reply(nil, grain.MovedError())
		return
	case r.kb.Phase() != kb.PhaseActive: // its whole journal is erased
		c.Reply(reply, nil)
		return
	}

	// Even pages that have not changed since may hold the records of erased documents.
	state := r.freeze()
	state.Overwrite = true

	r.tasks.begin()
	r.ReplaceSnapshot(r.tasks.ctx, state, func(err error) {
		r.tasks.finish(r.updateIndex)
		if err != nil {
			r.cfg.Logger.Warn("saving the snapshot failed", "grain", r.ID().String(), "error", err)
			c.Reply(nil, grain.ReadError())
			return
		}
		c.Reply(reply, nil)
	})
}

// trackCommits updates the index whenever the journal passes a multiple of its interval.
func (r *redactor) trackCommits(done []*grain.Write) {
	var added int64
	for _, w := range done {
		added += int64(len(w.Events))
	}
	if added > r.Committed()%redaction.IndexInterval {
		r.updateIndex()
	}
}

// updateIndex indexes the journal in the background. A failure only slows the next erasure.
func (r *redactor) updateIndex() {
	if r.indexing || !r.isOpen() || !r.cfg.Allows(kb.FeatureRedaction) {
		return
	}

	r.indexing = true
	fence, after, last := r.Fence(), max(r.indexed, r.kb.FirstRevision()-1), r.Committed()
	r.tasks.run(func(ctx context.Context) error {
		return r.cfg.Redactor.UpdateIndex(ctx, fence, after, last)
	}, func(err error) {
		r.indexing = false
		if err != nil {
			r.Log().Warn("failed to index the journal", "error", err)
			return
		}

		r.indexed = last
		if r.Committed()-last >= redaction.IndexInterval {
			r.updateIndex()
		}
	})
}
