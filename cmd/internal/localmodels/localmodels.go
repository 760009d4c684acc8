// Package localmodels decides which downloaded embedding models a node offers, and when it downloads and loads them.
package localmodels

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"strconv"
	"sync"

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
	IsRequired bool             // the built-in model may not replace the wanted one
	Parts      *lifecycle.Parts // closes the models when the node stops
	Logger     *slog.Logger
}

// Pull downloads the wanted model if the cache lacks it, unless HF_HUB_OFFLINE is true. It fails only if ctx ends.
func (l Loader) Pull(ctx context.Context) error {
	if offline, _ := strconv.ParseBool(os.Getenv("HF_HUB_OFFLINE")); offline || l.Wanted == "" {
		return nil
	}
	if _, err := l.Cache.Find(l.Wanted); !errors.Is(err, hub.ErrNotFound) {
		return nil
	}

	l.Logger.Info("downloading the embedding model", "model", l.Wanted)
	options := hub.PullOptions{Endpoint: os.Getenv("HF_ENDPOINT"), Token: os.Getenv("HF_TOKEN")}

	// A failure is only logged, because Open decides whether the node can do without the model.
	if _, err := l.Cache.Pull(ctx, l.Wanted, options); err != nil && ctx.Err() == nil {
		l.Logger.Warn("failed to download the embedding model; continuing without it", "model", l.Wanted, "error", err)
	}
	return ctx.Err()
}

// Open returns the cached models. It downloads nothing, and fails only if a required model is missing or unusable.
func (l Loader) Open() (*models.LocalConfig, error) {
	cached, err := l.Cache.List()
	if err != nil {
		l.Logger.Warn("some cached models are unusable", "error", err)
	}

	var initial *embed.Local
	if l.Wanted != "" {
		switch initial, err = l.loadNow(l.Wanted); {
		case err != nil && l.IsRequired:
			return nil, err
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
			out.Embedders = append(out.Embedders, l.loadLazily(m))
		}
	}

	if initial != nil {
		out.Embedders = append(out.Embedders, initial)
		out.Initial = initial.Model()
		l.Logger.Info("new knowledge bases use a local embedding model", "model", out.Initial)
	}
	return out, nil
}

// loadNow loads a model now, so that a damaged one is found at startup.
func (l Loader) loadNow(name string) (*embed.Local, error) {
	m, err := l.Cache.Find(name)
	if err != nil {
		return nil, err
	}
	if m.Kind != transformer.Embedder {
		return nil, fmt.Errorf("%s is a %s, not an embedding model", name, m.Kind)
	}

	local := l.loadLazily(m)
	if _, err := local.Scale(); err != nil {
		return nil, errors.Unwrap(err)
	}
	return local, nil
}

// loadLazily returns an embedder that loads its model on first use. The model is closed when the node stops.
func (l Loader) loadLazily(m hub.Model) *embed.Local {
	// The first use may race with the stop, and must not load a model that nobody would close.
	var mu sync.Mutex
	var loaded *transformer.Model
	stopped := false

	l.Parts.Push("model "+m.Name, func(context.Context) error {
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
