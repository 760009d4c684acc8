package node

import (
	"context"
	"errors"
	"os"
	"strconv"

	"granary.dev/granary/internal/pipeline/hub"
)

// pullModel downloads the model for new knowledge bases if --pull-model is set and the cache lacks it. A failure
// is only logged: startGrains decides whether the node can do without the model.
func (n *Node) pullModel(ctx context.Context) error {
	name, cache := n.cfg.wantedModel(), n.cfg.modelCache()
	if offline, _ := strconv.ParseBool(os.Getenv("HF_HUB_OFFLINE")); !n.cfg.PullModel || offline || name == "" {
		return nil
	}
	if _, err := cache.Find(name); !errors.Is(err, hub.ErrNotFound) {
		return nil
	}
	n.log.Info("downloading the embedding model", "model", name)
	_, err := cache.Pull(ctx, name, hub.PullOptions{Endpoint: os.Getenv("HF_ENDPOINT"), Token: os.Getenv("HF_TOKEN")})
	if err != nil && ctx.Err() == nil {
		n.log.Warn("failed to download the embedding model; continuing without it", "model", name, "error", err)
	}
	return ctx.Err()
}
