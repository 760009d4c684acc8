package kbgrain

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/ingest"
	"granary.dev/granary/actors/retrieval"
	"granary.dev/granary/actors/vectorcheck"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// A generation may keep its vectors in an external vector store. Its index then serves keyword search only.

// embeddedVectors is the API's name for vectors that are stored with their chunks.
const embeddedVectors = "embedded"

// externalModels returns the models whose vectors some generation keeps in the external store.
func (b *base) externalModels() []string {
	var names []string
	serving := b.kb.Generations.Serving()
	for _, gen := range []*kb.Generation{&serving, b.kb.Generations.Building(), b.kb.Generations.Former()} {
		if gen != nil && gen.Vectors != "" {
			names = append(names, gen.Model)
			// A node that lacks the model uses its default instead.
			if m := b.cfg.Models.Named(gen.Model).Name(); m != gen.Model {
				names = append(names, m)
			}
		}
	}
	return names
}

// referencedPoints returns the attempts whose vectors the external store must keep. Previous versions are not among them.
func referencedPoints(docs kb.View, building []string) map[string]bool {
	needed, _ := referencedAttempts(docs, building)
	for d := range docs.Where(func(d *kb.Document) bool { return d.Past != nil }) {
		for _, previous := range kb.GarbageBetween(d, d.WithoutHistory()).Attempts {
			delete(needed, previous)
		}
	}
	return needed
}

// sweepOrphans removes orphans from the external store: vectors of previous versions, of failed runs, and late
// writes of an earlier owner. If it fails, the wake-up row stays due and triggers another attempt.
func (c *collector) sweepOrphans() {
	if c.sweepingOrphans {
		return
	}
	c.sweepingOrphans = true
	scan, until := c.newOrphanScan(), c.cfg.Now().Add(-kb.OrphanGracePeriod)
	finish := func(err error) {
		c.sweepingOrphans = false
		if err != nil {
			c.Log().Info("failed to remove orphaned vectors; will retry", "error", err)
			return
		}
		c.host.record([]kb.Event{&kb.StraysCollected{Until: until}}, nil)
	}
	c.tasks.run(scan.List, func(err error) {
		if err != nil {
			finish(err)
			return
		}
		// Every listed vector was written by a run that had started by then, so the state knows it now.
		docs, building := c.kb.Documents.View(), c.rebuilder.uncommittedAttempts()
		scan.Models = c.externalModels()
		c.tasks.run(func(ctx context.Context) error {
			scan.Exclude(referencedPoints(docs, building))
			return scan.Remove(ctx)
		}, finish)
	})
}

func (b *base) newOrphanScan() *vectorcheck.Scan {
	return &vectorcheck.Scan{
		Vectors:     b.cfg.Vectors,
		VerifyFence: b.cfg.VerifyFence,
		Scope:       b.scope(),
		Fence:       b.Fence(),
		Models:      b.externalModels(),
	}
}

const (
	checkTime   = 20 * time.Second // limit for one call; the next call continues
	checkMargin = time.Second      // left before the caller's deadline to deliver the reply
)

// check compares the external vector store with the journal.
func (g *kbGrain) check(c grain.Call, m *nodev1.KnowledgeBaseCall) {
	r := m.GetCheck()
	out := &granaryv1.CheckKnowledgeBaseResponse{Vectors: cmp.Or(g.kb.Generations.Serving().Vectors, embeddedVectors)}
	if !g.kb.Generations.UsesVectorStore() {
		g.reply(c, checkedReply(out))
		return
	}
	end := time.Now().Add(checkTime)
	if at, ok := c.Context().Deadline(); ok && at.Add(-checkMargin).Before(end) {
		end = at.Add(-checkMargin)
	}
	k := &vectorcheck.Checker{
		Scan:     g.newOrphanScan(),
		Chunks:   g.cfg.Chunks,
		Repair:   r.GetRepair(),
		Deadline: end,
		Result:   out,
	}
	w := g.ensureWork()
	w.collector.runCheck(k, w.index.Documents, func(err error) {
		switch outage, ok := errors.AsType[*storeapi.VectorStoreError](err); {
		case !g.requireExists(c):
		case ok:
			c.Reply(
				nil,
				apierror.Errorf(
					apierror.CodeUnavailable,
					apierror.ReasonUnavailable,
					"%s",
					outage.Message,
				).After(
					time.Second,
				),
			)
		case err != nil:
			c.Reply(nil, grain.ReadError())
		default:
			c.Reply(checkedReply(out), nil)
		}
	})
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
