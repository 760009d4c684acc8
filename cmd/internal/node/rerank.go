package node

import (
	"context"
	"slices"
	"time"

	"granary.dev/granary/actors/retrieval"
	"granary.dev/granary/internal/pipeline/rerank"
)

// RerankConfig names a service or a local model that reorders the best hits.
type RerankConfig struct {
	// Provider: local, cohere, jina (and what is compatible with it), voyage or tei. Default: none.
	Provider string `yaml:"provider"`
	// URL of the service, up to and without /rerank. It is required unless the provider has a default.
	URL string `yaml:"url"`
	// Model is needed for every service but tei. With local, it is a name on the hub or a folder.
	Model string `yaml:"model"`
	// APIKeyFile holds the key; else the environment variable GRANARY_RERANK_API_KEY.
	APIKeyFile string `yaml:"api_key_file"`
	// Timeout is how long a search waits for the reranker. Default 2s.
	Timeout time.Duration `yaml:"timeout"`
}

func (c *Completed) checkRerank() (err error) {
	if c.Rerank.Provider == "" {
		if c.Rerank.URL != "" || c.Rerank.Model != "" {
			return configErrorf("rerank.provider is required: use one of local, %s", joinNames(rerank.Providers()))
		}
		return nil
	}
	if c.Rerank.Provider == localReranker {
		return c.checkLocalRerank()
	}
	if !slices.Contains(rerank.Providers(), rerank.Provider(c.Rerank.Provider)) {
		return configErrorf("rerank.provider: %q is not one of local, %s",
			c.Rerank.Provider, joinNames(rerank.Providers()))
	}
	if c.rerankKey, err = c.readSecret(
		"rerank.api_key_file",
		c.Rerank.APIKeyFile,
		"GRANARY_RERANK_API_KEY",
	); err != nil {
		return err
	}
	if err := c.rerankerConfig().Check(); err != nil {
		return configErrorf("rerank: %w", err)
	}
	return nil
}

// rerankerConfig returns the configuration of the reranking service's client.
func (c *Completed) rerankerConfig() rerank.Config {
	r := c.Rerank
	return rerank.Config{
		Provider: rerank.Provider(r.Provider),
		BaseURL:  r.URL,
		Model:    r.Model,
		APIKey:   c.rerankKey,
		Timeout:  r.Timeout,
	}
}

// newReranker returns the reranker, or nil if none is configured.
func (n *Node) newReranker() (retrieval.Reranker, error) {
	if n.cfg.Rerank.Provider == "" {
		return nil, nil
	}
	if n.cfg.Rerank.Provider == localReranker {
		return n.newLocalReranker()
	}
	config := n.cfg.rerankerConfig()
	config.Log, config.Breakers = n.log, n.breakers
	r, err := rerank.New(config)
	if err != nil {
		return nil, err
	}
	n.push("reranking service", func(context.Context) error { r.Close(); return nil })
	return r, nil
}
