package kbgrain

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/ingest"
	"granary.dev/granary/actors/internal/storeio"
	"granary.dev/granary/actors/retrieval"
	"granary.dev/granary/actors/vectorcheck"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

const (
	checkTime   = 20 * time.Second // limit for one call; the next call continues
	checkMargin = time.Second      // left before the caller's deadline to deliver the reply
)

// check compares the external vector store with the journal.
func (g *kbGrain) check(c grain.Call, m *nodev1.KnowledgeBaseCall) {
	// The receipt of a deleted knowledge base may wait for a repair, which only the operator's can give it.
	isRepair := m.GetCheck().GetRepair()
	isDeleting := g.kb.Phase() == kb.PhaseDeleting && isRepair && m.GetHeader().GetInternal()
	if !isDeleting && !g.requireExists(c) {
		return
	}

	out := &granaryv1.CheckKnowledgeBaseResponse{Vectors: cmp.Or(g.kb.Generations.Serving().Vectors, embeddedVectors)}
	if !g.kb.Generations.UsesVectorStore() {
		g.reply(c, checkedReply(out))
		return
	}

	end := time.Now().Add(checkTime)
	if at, ok := c.Context().Deadline(); ok && at.Add(-checkMargin).Before(end) {
		end = at.Add(-checkMargin)
	}
	w, records := g.ensureWork(), g.kb.Generations.VectorRecords()
	k := &vectorcheck.Checker{
		Scan:     g.newOrphanScan(),
		Chunks:   g.cfg.Chunks,
		Filled:   storeio.FilledByAll(&g.kb.Generations),
		Repair:   isRepair,
		Deadline: end,
		Result:   out,
	}
	if isRepair {
		k.RecordWrite = g.repairWriteReporter(records)
	}

	finish := func(err error) {
		switch {
		case err != nil && !isDeleting && !g.requireExists(c):
		case err != nil || !isRepair:
			replyChecked(c, out, err)
		default:
			w.index.InvalidateResults()
			g.finishRepair(c, k, records)
		}
	}
	if isDeleting {
		w.tasks.run(k.AcceptLoss, finish)
	} else {
		w.collector.runCheck(k, w.index.Documents, finish)
	}
}

// repairWriteReporter makes a repair's writes to a new collection count as a loss, until the repair is complete.
func (g *kbGrain) repairWriteReporter(records []kb.VectorRecord) func([]kb.VectorCollection) {
	var reporters []func([]kb.VectorCollection)
	for _, r := range records {
		if report := g.vectorWriteReporter(r.Generation); report != nil {
			reporters = append(reporters, report)
		}
	}

	return func(written []kb.VectorCollection) {
		for _, report := range reporters {
			report(written)
		}
	}
}

// finishRepair replies to a repair. If that was complete and has changed anything, it first commits the new records.
func (g *kbGrain) finishRepair(c grain.Call, k *vectorcheck.Checker, records []kb.VectorRecord) {
	out := k.Result
	wasIntact := !out.GetLost() && out.GetWrittenChunks() == 0 &&
		!slices.ContainsFunc(records, func(r kb.VectorRecord) bool { return !r.Complete || r.Abandoned })
	if out.GetMissingDocuments() > 0 || wasIntact {
		replyChecked(c, out, nil)
		return
	}

	out.Lost = false
	g.work.vectors.recordRepair(k.Scope.UID, records, k.Collections, func(err error) { replyChecked(c, out, err) })
}

func replyChecked(c grain.Call, out *granaryv1.CheckKnowledgeBaseResponse, err error) {
	switch outage, ok := errors.AsType[*storeapi.VectorStoreError](err); {
	case ok:
		failure := apierror.Errorf(apierror.CodeUnavailable, apierror.ReasonUnavailable, "%s", outage.Message)
		c.Reply(nil, failure.After(time.Second))
	case err != nil:
		c.Reply(nil, grain.ReadError())
	default:
		c.Reply(checkedReply(out), nil)
	}
}

// runCheck runs the steps of a check. Reindexing waits for a repair, which deletes the vectors of unused
// models. Erasure waits too, because the repair would write erased vectors back.
func (c *collector) runCheck(k *vectorcheck.Checker, documents func() kb.View, done func(error)) {
	c.tasks.run(k.List, func(err error) {
		if err := cmp.Or(err, c.kb.Exists()); err != nil {
			done(err)
			return
		}
		committed, decided, building := documents(), c.kb.Documents.View(), c.rebuilder.uncommittedAttempts()
		reconcile := func(ctx context.Context) error {
			k.Compare(slices.Collect(committed.Where(retrieval.IsSearchable)), referencedPoints(decided, building))
			return k.Reconcile(ctx)
		}
		if !k.Repair {
			c.tasks.run(reconcile, done)
			return
		}
		k.Models = c.externalModels()
		c.repairs++
		end := c.cfg.Pipeline.Runs.Begin(k.Scope, ingest.AnyAttempt)
		c.tasks.run(func(ctx context.Context) error {
			defer end()
			return reconcile(ctx)
		}, func(err error) {
			c.repairs--
			done(err)
		})
	})
}

func checkedReply(out *granaryv1.CheckKnowledgeBaseResponse) *nodev1.KnowledgeBaseReply {
	return &nodev1.KnowledgeBaseReply{Result: &nodev1.KnowledgeBaseReply_Checked{Checked: out}}
}
