// Package localmodels decides which downloaded embedding models a node offers, and when it downloads and loads them.
package localmodels

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"

	"granary.dev/granary/actors/models"
	"granary.dev/granary/cmd/internal/lifecycle"
	"granary.dev/granary/internal/pipeline/embed"
	"granary.dev/granary/internal/pipeline/hub"
	"granary.dev/granary/internal/pipeline/transformer"
)

// Loader opens the embedding models in a node's cache.
type Loader struct {
	Cache      hub.Cache
	Wanted     string           // the name of the model for new knowledge bases; empty: none
	Revision   string           // the commit that it must have; empty: any cached one, or else the default
	IsRequired bool             // the built-in model may not replace the wanted one
	Parts      *lifecycle.Parts // closes the models when the node stops
	Logger     *slog.Logger

	late      lifecycle.Parts // closes a model that is loaded after the start
	isPending atomic.Bool     // a download has failed, and is being retried
	isLoaded  atomic.Bool     // the node runs the wanted model
}

// Open returns the cached models. It downloads nothing, and fails only if a required model is missing or unusable.
func (l *Loader) Open() (*models.LocalConfig, error) {
	l.Parts.Push("downloaded model", l.late.Stop)

	cached, err := l.Cache.List()
	if err != nil {
		l.Logger.Warn("some cached models are unusable", "error", err)
	}

	var initial *embed.Local
	if l.Wanted != "" {
		switch initial, err = l.loadWanted(l.Parts); {
		case err != nil && l.IsRequired:
			return nil, err
		case err != nil && l.Revision != "" && errors.Is(err, hub.ErrNotFound):
			l.Logger.Warn("new knowledge bases use the built-in model", "error", err)
		case err != nil && !errors.Is(err, hub.ErrNotFound):
			l.Logger.Error("the recommended model is unusable; new knowledge bases use the built-in model",
				"error", err)
			cached = slices.DeleteFunc(cached, func(m hub.Model) bool { return m.Name == l.Wanted })
		}
	}

	// Every model is offered, so that knowledge bases keep theirs when embedding.model changes.
	out := &models.LocalConfig{}
	for _, m := range cached {
		if m.Kind != transformer.Embedder {
			continue
		}
		if initial == nil || initial.Model() != embed.LocalID(m.Name, m.Fingerprint) {
			out.Embedders = append(out.Embedders, loadLazily(m, l.Parts))
		}
	}

	if initial != nil {
		out.Embedders = append(out.Embedders, initial)
		out.Initial = initial.Model()
		l.markLoaded(initial)
	}
	return out, nil
}

// HasWanted reports whether the node runs the wanted model.
func (l *Loader) HasWanted() bool { return l.isLoaded.Load() }

// LacksWanted reports whether a model is wanted that the node does not run.
func (l *Loader) LacksWanted() bool { return l.Wanted != "" && !l.HasWanted() }

func (l *Loader) markLoaded(wanted *embed.Local) {
	l.isLoaded.Store(true)
	l.isPending.Store(false)
	l.Logger.Info("new knowledge bases use a local embedding model", "model", wanted.Model())
}

// loadWanted loads the wanted model now, so that a damaged one is found before it is offered.
func (l *Loader) loadWanted(parts *lifecycle.Parts) (*embed.Local, error) {
	m, err := l.Cache.FindRevision(l.Wanted, l.Revision)
	if err != nil {
		return nil, err
	}
	if m.Kind != transformer.Embedder {
		return nil, fmt.Errorf("%s is a %s, not an embedding model", l.Wanted, m.Kind)
	}

	local := loadLazily(m, parts)
	if _, err := local.Scale(); err != nil {
		return nil, errors.Unwrap(err)
	}
	return local, nil
}

// loadLazily returns an embedder that loads its model on first use. The model is closed when parts stop.
func loadLazily(m hub.Model, parts *lifecycle.Parts) *embed.Local {
	// The first use may race with the stop, and must not load a model that nobody would close.
	var mu sync.Mutex
	var loaded *transformer.Model
	stopped := false

	parts.Push("model "+m.Name, func(context.Context) error {
		mu.Lock()
		defer mu.Unlock()

		stopped = true
		if loaded == nil {
			return nil
		}
		return loaded.Close()
	})

	return embed.NewLocal(embed.LocalID(m.Name, m.Fingerprint), func() (_ embed.Runner, err error) {
		mu.Lock()
		defer mu.Unlock()

		if stopped {
			return nil, transformer.ErrClosed
		}
		loaded, err = m.Open(0)
		return loaded, err
	})
}
