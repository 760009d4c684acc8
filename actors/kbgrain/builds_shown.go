package kbgrain

import (
	"cmp"
	"maps"
	"slices"
	"sync"

	"granary.dev/granary/actors/internal/wire"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// shownBuilds is what the knowledge bases of a node are building. They note it themselves, so
// that an operator who looks neither waits in a mailbox nor keeps a grain in memory.
type shownBuilds struct {
	mu sync.Mutex
	of map[*kbWork]*granaryv1.GenerationBuild // entries are replaced, never changed
}

// set notes what a knowledge base builds; nil: nothing.
func (s *shownBuilds) set(w *kbWork, b *granaryv1.GenerationBuild) {
	if b == nil && !w.buildShown {
		return // nearly each commit comes here, and must not meet the others at the lock
	}
	w.buildShown = b != nil
	s.mu.Lock()
	defer s.mu.Unlock()
	if b == nil {
		delete(s.of, w)
		return
	}
	if s.of == nil {
		s.of = make(map[*kbWork]*granaryv1.GenerationBuild)
	}
	s.of[w] = b
}

// Builds returns up to limit generations that are being built on this node, those that began
// first. Callers must not change them.
func (f *Factory) Builds(limit int) []*granaryv1.GenerationBuild {
	s := &f.cfg.counts.builds
	s.mu.Lock()
	all := slices.Collect(maps.Values(s.of))
	s.mu.Unlock()
	slices.SortFunc(all, func(a, b *granaryv1.GenerationBuild) int {
		return cmp.Or(a.GetBeginTime().AsTime().Compare(b.GetBeginTime().AsTime()),
			cmp.Compare(a.GetTenant(), b.GetTenant()), cmp.Compare(a.GetKnowledgeBase(), b.GetKnowledgeBase()))
	})
	return all[:min(limit, len(all))]
}

func (g *kbGrain) showBuild() {
	if g.work != nil {
		g.cfg.counts.builds.set(g.work, g.currentBuild())
	}
}

// currentBuild goes by the queues and looks at no document, since it is asked after each commit.
func (g *kbGrain) currentBuild() *granaryv1.GenerationBuild {
	b := g.work.builds
	if b == nil || !g.CanDecide() || g.kb.Exists() != nil {
		return nil
	}
	gen, state, remaining := g.kb.Serving(), granaryv1.GenerationState_GENERATION_STATE_SERVING, g.byWords()
	if next := g.kb.Building(); next != nil {
		remaining = b.next.len()
		for id := range b.runs {
			if g.kb.Document(id).Unbuilt() {
				remaining++
			}
		}
		gen, state = *next, buildState(next, remaining == 0)
	} else if remaining == 0 {
		return nil
	}
	return &granaryv1.GenerationBuild{Tenant: "tenants/" + g.ID().Tenant, KnowledgeBase: wire.KBName(g.ID().ID), Number: gen.ID, State: state,
		Model: cmp.Or(gen.Model, g.servingModel()), DocumentCount: int64(g.kb.Len()), RemainingCount: int64(remaining),
		BeginTime: wire.Timestamp(gen.Begun), WaitReason: b.waits}
}
