package kbgrain

import (
	"context"
	"maps"
	"slices"
	"time"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/internal/storeio"
	"granary.dev/granary/internal/domain/journal"
	"granary.dev/granary/internal/domain/kb"
)

// neededPoints gives the attempts that the store of vectors has to keep.
func (g *kbGrain) neededPoints() map[string]bool {
	needed, _ := g.needed()
	for d := range g.kb.All {
		for _, former := range kb.GarbageBetween(d, d.Present()).Attempts {
			delete(needed, former)
		}
	}
	return needed
}

// A generation may have its vectors in a store of their own. The index has words only then.
// The chunk store has all vectors, too, so that what the store of vectors lost is written
// again without embedding anything.

// embeddedVectors is what the API says of vectors that are with their chunks.
const embeddedVectors = "embedded"

// erasePoints removes the vectors of documents from their store, or all of the knowledge base
// when none are named; it runs beside the mailbox. What an earlier owner began to write has
// come, or will not come any more, when it does.
func (g *kbGrain) erasePoints(ctx context.Context, scope journal.Scope, since time.Time, documents []string) error {
	store, err := storeio.RequireVectorStore(g.cfg.Vectors)
	if err != nil {
		return err
	}
	if !g.cfg.SingleNode {
		if err := grain.Sleep(ctx, since.Add(journal.VectorWriteTime).Sub(g.cfg.Now())); err != nil {
			return err
		}
	}
	if documents == nil {
		return store.DeleteScopePoints(ctx, scope, "")
	}
	return store.DeleteDocumentPoints(ctx, scope, documents)
}

// collectStrays looks the store of vectors through, when it is time, for what nobody needs:
// former versions, what runs left that failed, and what a former owner wrote late. When the
// store does not answer, the wake-up row that is due has it done again.
func (g *kbGrain) collectStrays() {
	due := g.kb.StraysDue()
	if !g.CanDecide() || g.kb.Phase() != kb.PhaseActive || due.IsZero() || due.After(g.cfg.Now()) || g.ensureWork().collectingStrays {
		return
	}
	w, s := g.work, &strayHunt{cfg: g.cfg, scope: g.scope(), fence: g.Fence(), models: g.outsideModels()}
	w.collectingStrays = true
	until := g.cfg.Now().Add(-kb.StrayTime)
	end := func(err error) {
		w.collectingStrays = false
		if err != nil {
			g.Log().Info("vectors that nobody needs not removed yet", "error", err)
			return
		}
		g.record([]kb.Event{&kb.StraysCollected{Until: until}}, nil)
	}
	g.inBackground(s.list, func(err error) {
		if err != nil {
			end(err)
			return
		}
		// Whoever wrote what was listed had begun by then, which the state knows now.
		needed := g.neededPoints()
		s.attempts, s.models = slices.DeleteFunc(s.attempts, func(a string) bool { return needed[a] }), g.outsideModels()
		g.inBackground(s.remove, end)
	})
}

// outsideModels are those whose vectors some generation has in the store of vectors.
func (g *kbGrain) outsideModels() []string {
	var models []string
	serving := g.kb.Serving()
	for _, of := range []*kb.Generation{&serving, g.kb.Building(), g.kb.FormerGeneration()} {
		if of != nil && of.Vectors != "" {
			models = append(models, of.Model)
			// A server without that model uses the one that it has.
			if m := g.cfg.Models.Named(of.Model).Name(); m != of.Model {
				models = append(models, m)
			}
		}
	}
	return models
}

// strayHunt is one look through the store of vectors. It runs beside the mailbox.
type strayHunt struct {
	cfg      *Config
	scope    journal.Scope
	fence    journal.Fence
	models   []string
	there    map[string]map[string]int // points by model and attempt
	attempts []string                  // that have any
}

func (s *strayHunt) list(ctx context.Context) error {
	store, err := storeio.RequireVectorStore(s.cfg.Vectors)
	if err != nil {
		return err
	}
	s.there = make(map[string]map[string]int, len(s.models))
	for _, model := range s.models {
		if s.there[model], err = store.AttemptPoints(ctx, s.scope, model); err != nil {
			return err
		}
		s.attempts = slices.AppendSeq(s.attempts, maps.Keys(s.there[model]))
	}
	if s.cfg.SingleNode {
		return nil
	}
	return s.cfg.Store.Verify(ctx, s.fence) // else there may be a successor's
}

func (s *strayHunt) remove(ctx context.Context) error {
	if err := s.cfg.Vectors.DeletePoints(ctx, s.scope, s.attempts); err != nil {
		return err
	}
	return s.cfg.Vectors.DeleteScopePoints(ctx, s.scope, s.models...)
}
