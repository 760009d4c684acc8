package node

import (
	"context"

	"granary.dev/granary/actors/retrieval"
	"granary.dev/granary/internal/pipeline/hub"
	"granary.dev/granary/internal/pipeline/rerank"
	"granary.dev/granary/internal/pipeline/transformer"
)

// localReranker is the rerank.provider that runs a downloaded model in this process.
const localReranker = "local"

func (c *Completed) checkLocalRerank() error {
	setDefault(&c.Rerank.Model, hub.RecommendedReranker)
	switch {
	case c.Rerank.URL != "" || c.Rerank.APIKeyFile != "":
		return configErrorf("rerank: the local provider takes no url and no api_key_file")
	case c.Rerank.Timeout < 0:
		return configErrorf("rerank: timeout must not be negative")
	}
	return nil
}

// newLocalReranker loads the model now, so that a node without it does not start.
func (n *Node) newLocalReranker() (retrieval.Reranker, error) {
	m, err := n.cfg.modelCache().Find(n.cfg.Rerank.Model)
	if err != nil {
		return nil, configErrorf("rerank.model: %w", err)
	}
	if m.Kind != transformer.CrossEncoder {
		return nil, configErrorf("rerank.model: %s is an embedding model; use a cross-encoder such as %s",
			m.Name, hub.RecommendedReranker)
	}
	loaded, err := m.Open(0)
	if err != nil {
		return nil, configErrorf("rerank.model: %w", err)
	}
	n.push("reranking model", func(context.Context) error { return loaded.Close() })
	n.log.Info("searches are reranked by a local model", "model", m.Name, "fingerprint", m.Fingerprint)
	return rerank.NewLocal(loaded, n.cfg.Rerank.Timeout, n.gate.Rerank), nil
}
