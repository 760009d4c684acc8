package node

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"granary.dev/granary/actors/models"
	"granary.dev/granary/internal/pipeline/embed"
	"granary.dev/granary/internal/pipeline/hub"
)

// EmbedderConfig configures the embedding model.
type EmbedderConfig struct {
	// Provider: auto (default), builtin, local, or the kind of an embedding service; openai is any that is
	// compatible with it.
	Provider string `yaml:"provider"`
	// SecondModel is the rescoring model for the best candidates of English searches: builtin (default) or
	// none. It does not apply with an embedding service.
	SecondModel string `yaml:"second_model"`
	// Vectors is where new knowledge bases store their vectors: embedded (default) or qdrant.
	Vectors string `yaml:"vectors"`
	// URL of the service. It is required unless the provider has a default.
	URL string `yaml:"url"`
	// Model and Dims are needed for every service. With local, Model is a name on the hub or a folder.
	Model string `yaml:"model"`
	Dims  int    `yaml:"dims"`
	// Revision is the commit of the local model on the hub. Default: the cached one, or else [hub.PinnedRevision].
	Revision string `yaml:"revision"`
	// APIKeyFile holds the key; else the environment variable GRANARY_EMBEDDING_API_KEY.
	APIKeyFile string `yaml:"api_key_file"`
	// APIVersion of Azure.
	APIVersion string `yaml:"api_version"`
	// QueryPrefix and PassagePrefix are prepended to texts. Default: the model's known prefixes, or none with
	// openai.
	QueryPrefix   *string `yaml:"query_prefix"`
	PassagePrefix *string `yaml:"passage_prefix"`
	// QueryTask and PassageTask are Jina's task parameter. Default: the model's retrieval task.
	QueryTask   string `yaml:"query_task"`
	PassageTask string `yaml:"passage_task"`
	// Batch is the maximum number of texts in a request. Default: the service's limit.
	Batch int `yaml:"batch"`
	// Timeout is the longest time for a request. Default 10m.
	Timeout time.Duration `yaml:"timeout"`
}

// builtin is the provider of the model that is compiled into the program.
const builtin = "builtin"

// The providers that run a downloaded model in this process.
const (
	localProvider = "local" // embedding.model
	autoProvider  = "auto"  // the recommended model if it is in the cache, otherwise the built-in one
)

func (e EmbedderConfig) isService() bool {
	return e.Provider != builtin && e.Provider != localProvider && e.Provider != autoProvider
}

// noModel disables the rescoring model.
const noModel = "none"

func (c *Completed) checkEmbedding() (err error) {
	e := c.Embedding
	if e.SecondModel != builtin && e.SecondModel != noModel {
		return configErrorf("embedding.second_model: %q must be builtin or none", e.SecondModel)
	}
	if e.Provider == localProvider {
		setDefault(&c.Embedding.Model, hub.Recommended)
	}
	if e.Revision != "" && (!hub.IsCommit(e.Revision) || c.wantedModel() == "") {
		return configErrorf(
			"embedding.revision must be the full hash of a commit, and requires the provider auto or local",
		)
	}
	if !e.isService() {
		return nil
	}
	if !slices.Contains(embed.Services(), embed.Service(e.Provider)) {
		return configErrorf("embedding.provider: %q is not one of auto, builtin, local, %s",
			e.Provider, joinNames(embed.Services()))
	}
	if e.Model == "" || e.Dims <= 0 {
		return configErrorf("embedding: %s requires model and dims", e.Provider)
	}
	if c.apiKey, err = c.readSecret("embedding.api_key_file", e.APIKeyFile, "GRANARY_EMBEDDING_API_KEY"); err != nil {
		return err
	}
	if err := c.embedderConfig().Check(); err != nil {
		return configErrorf("embedding: %w", err)
	}
	return nil
}

func joinNames[T ~string](kinds []T) string {
	names := make([]string, len(kinds))
	for i, k := range kinds {
		names[i] = string(k)
	}
	return strings.Join(names, ", ")
}

// embedderConfig returns the configuration of the embedding service's client.
func (c *Completed) embedderConfig() embed.RemoteConfig {
	e := c.Embedding
	return embed.RemoteConfig{
		Service:       embed.Service(e.Provider),
		BaseURL:       e.URL,
		APIVersion:    e.APIVersion,
		APIKey:        c.apiKey,
		Model:         e.Model,
		Dims:          e.Dims,
		Batch:         e.Batch,
		Timeout:       e.Timeout,
		QueryPrefix:   e.QueryPrefix,
		PassagePrefix: e.PassagePrefix,
		QueryTask:     e.QueryTask,
		PassageTask:   e.PassageTask,
	}
}

// newEmbedders returns the embedder for new knowledge bases, and the one for knowledge bases that use the
// previous built-in model.
func (n *Node) newEmbedders() (embedder, former models.Embedder, err error) {
	if n.cfg.Embedding.isService() {
		config := n.cfg.embedderConfig()
		config.Log, config.Breakers = n.log, n.breakers
		remote, err := embed.NewRemote(config)
		if err != nil {
			return nil, nil, err
		}
		n.push("embedding service", func(context.Context) error { remote.Close(); return nil })
		return remote, nil, nil
	}
	return cmp.Or(n.cfg.Doubles.Embedder, embed.NewBuiltin(0)), embed.NewLegacy(0), nil
}
