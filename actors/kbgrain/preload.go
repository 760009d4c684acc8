package kbgrain

import (
	"context"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/kbindex"
	"granary.dev/granary/internal/domain/storeapi"
)

// preloadedState is a state together with the load of its index.
type preloadedState struct {
	kbState
	index *kbindex.Preload
}

// Discard implements [grain.PreloadedState].
func (s preloadedState) Discard() { s.index.Discard() }

// Preload loads the state and the index of a large knowledge base while another node still owns it, and calls
// loaded. It keeps them until the next activation on this node takes them, or ctx ends. It keeps nothing of a small
// knowledge base.
func Preload(ctx context.Context, cfg *Config, id storeapi.Identity, loaded func()) error {
	g := &kbGrain{base: base{cfg: cfg, operations: operations}}
	g.Init(cfg.Config, id, g)

	var index *kbindex.Preload
	withdraw, err := g.Preload(ctx, func(s grain.State) grain.PreloadedState {
		state := s.(kbState)
		if state.Exists() != nil || !cfg.Indexes.IsLarge(state.KB) {
			return nil
		}
		index = cfg.Indexes.Preload(id, state.KB)
		return preloadedState{state, index}
	})
	defer withdraw()
	if index == nil {
		return err
	}
	defer index.Close()

	if err := index.Wait(ctx); err != nil {
		return err
	}
	loaded()

	select {
	case <-index.Released():
	case <-ctx.Done():
	}
	return nil
}

// SlowToLoad tells the cluster that the next owner should preload this knowledge base. One whose index is not in
// memory makes its next search wait on any node.
func (g *kbGrain) SlowToLoad() bool {
	return g.kb != nil && g.work != nil && g.work.index.Loaded() && g.cfg.Indexes.IsLarge(g.kb)
}
