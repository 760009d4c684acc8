package node

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"granary.dev/granary/actors/models"
	"granary.dev/granary/internal/pipeline/embed"
	"granary.dev/granary/internal/pipeline/hub"
	"granary.dev/granary/internal/pipeline/transformer"
)

// newLocalModels returns the downloaded embedding models, or nil if the node uses a service. It offers every
// model in the cache, so that knowledge bases keep theirs when embedding.model changes. It downloads nothing.
func (n *Node) newLocalModels() (*models.LocalConfig, error) {
	if n.cfg.Embedding.isService() {
		return nil, nil
	}
	cache, out := n.cfg.modelCache(), &models.LocalConfig{}
	cached, err := cache.List()
	if err != nil {
		n.log.Warn("some cached models are unusable", "error", err)
	}
	var initial *embed.Local
	if name := n.cfg.wantedModel(); name != "" {
		switch initial, err = n.loadLocal(cache, name); {
		case err != nil && n.cfg.Embedding.Provider == localProvider:
			return nil, configErrorf("embedding.model: %w", err)
		case err != nil && !errors.Is(err, hub.ErrNotFound):
			n.log.Error("the recommended model is unusable; new knowledge bases use the built-in model", "error", err)
			cached = slices.DeleteFunc(cached, func(m hub.Model) bool { return m.Name == name })
		}
	}
	for _, m := range cached {
		if m.Kind == transformer.Embedder &&
			(initial == nil || initial.Model() != embed.LocalID(m.Name, m.Fingerprint)) {
			out.Embedders = append(out.Embedders, n.lazyLocal(m))
		}
	}
	if initial != nil {
		out.Embedders, out.Initial = append(out.Embedders, initial), initial.Model()
		n.log.Info("new knowledge bases use a local embedding model", "model", out.Initial)
	}
	return out, nil
}

func (c *Completed) modelCache() hub.Cache { return hub.Cache{Dir: c.ModelsDir} }

// wantedModel returns the name of the local model for new knowledge bases, or "".
func (c *Completed) wantedModel() string {
	switch c.Embedding.Provider {
	case localProvider:
		return c.Embedding.Model
	case autoProvider:
		return hub.Recommended
	}
	return ""
}

// loadLocal loads a model now, so that a damaged one is found at startup.
func (n *Node) loadLocal(cache hub.Cache, name string) (*embed.Local, error) {
	m, err := cache.Find(name)
	if err != nil {
		return nil, err
	}
	if m.Kind != transformer.Embedder {
		return nil, fmt.Errorf("%s is a %s, not an embedding model", name, m.Kind)
	}
	local := n.lazyLocal(m)
	if _, err := local.Scale(); err != nil {
		return nil, errors.Unwrap(err)
	}
	return local, nil
}

// lazyLocal returns an embedder that loads its model on first use. The model is closed when the node stops.
func (n *Node) lazyLocal(m hub.Model) *embed.Local {
	var mu sync.Mutex
	var loaded *transformer.Model
	stopped := false
	n.push("model "+m.Name, func(context.Context) error {
		mu.Lock()
		defer mu.Unlock()
		if stopped = true; loaded == nil {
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
