package kbgrain

import (
	"context"

	"granary.dev/granary/actors/internal/storeio"
	"granary.dev/granary/actors/vectorcheck"
	"granary.dev/granary/internal/domain/kb"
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
		filled := storeio.FilledByAll(&c.kb.Generations)
		c.tasks.run(func(ctx context.Context) error {
			scan.Exclude(referencedPoints(docs, building))
			return c.verifyAround(ctx, scan.Scope, filled, func() error { return scan.Remove(ctx) })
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
