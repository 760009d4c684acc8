package node

import (
	"context"
	"slices"

	"granary.dev/granary/actors/models"
	"granary.dev/granary/cluster/gossip"
	"granary.dev/granary/cmd/internal/localmodels"
	"granary.dev/granary/internal/pipeline/hub"
)

// prepareLocalModels sets up the loader of local models, and lets it download if --pull-model is set.
func (n *Node) prepareLocalModels(ctx context.Context) error {
	n.localModels = &localmodels.Loader{
		Cache:      n.cfg.modelCache(),
		Wanted:     n.cfg.wantedModel(),
		Revision:   n.cfg.Embedding.Revision,
		IsRequired: n.cfg.Embedding.Provider == localProvider,
		Parts:      &n.parts,
		Logger:     n.log,
	}

	if !n.cfg.PullModel {
		return nil
	}
	return n.localModels.Pull(ctx)
}

// newLocalModels returns the downloaded embedding models, or nil if the node uses a service.
func (n *Node) newLocalModels() (*models.LocalConfig, error) {
	if n.cfg.Embedding.isService() {
		return nil, nil
	}

	local, err := n.localModels.Open()
	if err != nil {
		return nil, configErrorf("embedding.model: %w", err)
	}
	return local, nil
}

// watchLocalModels reports missing models, and keeps trying to download the wanted one.
func (n *Node) watchLocalModels() error {
	offered := n.grains.LocalModels()
	n.spawn("model download", func(ctx context.Context) { n.localModels.Retry(ctx, offered) })

	return n.metrics.MissingModels(func() int { return n.localModels.CountMissing(offered) })
}

// checkModelForRollout is the part of the readiness probe that concerns the embedding model.
func (n *Node) checkModelForRollout() error {
	hasModel := func(m gossip.Member) bool { return m.State == gossip.Alive && m.Meta.HasModel }
	peerHasIt := n.cfg.isCluster() && slices.ContainsFunc(n.cluster.Gossip(), hasModel)
	return n.localModels.CheckRollout(n.grains.LocalModels(), peerHasIt)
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
